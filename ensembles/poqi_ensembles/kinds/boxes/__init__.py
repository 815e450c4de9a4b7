"""Bounding boxes from object detectors."""
