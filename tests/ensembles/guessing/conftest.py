"""Tests of guessing may meet only the warnings that are listed as findings."""

from tests.ensembles.reading.findings import only_listed_findings  # noqa: F401
