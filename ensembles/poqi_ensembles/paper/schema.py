"""The schema by which the outputs of the paper's networks are read."""

from poqi_ensembles.reading.schema import Schema

OUTPUTS_SCHEMA = Schema(scores=("vectors/{model}",), truth="labels")
"""Schema of the files that ``poqi paper outputs`` writes, such as the shipped ones."""
