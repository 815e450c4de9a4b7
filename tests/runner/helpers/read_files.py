"""Read files as the commands do, with the settings as keywords."""

from pathlib import Path

from poqi_runner.kinds.outputs import LoadedAnswers, Outputs
from poqi_runner.load import read
from poqi_runner.reading.request import ReadRequest
from poqi_runner.reading.schema import schemas_of


def reading_of(*paths: Path, **settings: object) -> LoadedAnswers:
    """Read files; each keyword is a field of ``ReadRequest``, or else a key of the schema."""
    own = {key: settings.pop(key) for key in ReadRequest._fields if key in settings}
    if isinstance(own.get("truth"), str):
        settings["truth"] = own.pop("truth")
    return read(paths, ReadRequest(settings=schemas_of(settings)[0])._replace(**own))


def outputs_in(*paths: Path, **settings: object) -> Outputs:
    """Return the probabilities in files, whatever true labels there are."""
    return reading_of(*paths, **{"truth": False, **settings}).outputs()[0]


def labels_in(*paths: Path, **settings: object) -> list[int] | None:
    """Return the class number of each true label; None if none are found."""
    truth = reading_of(*paths, **settings).truth
    return truth and truth.values.tolist()
