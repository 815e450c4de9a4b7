"""Segmentation masks, with a class for each pixel."""
