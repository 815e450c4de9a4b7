"""Store what a user of the installed PoQI keeps: ``python keep_work.py FILE``.

The file has pickles of a check of ``validity``, the cache of ``poqi.ask``, and its pickled results.
"""

import os
import pickle
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from zipfile import ZIP_LZMA, ZipFile

import numpy as np
import pandas as pd

import poqi
from poqi_checker.answer import answer
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_core.properties import VALIDITY

MODELS = """
class Estimator:
    classes_ = [0, 1]

    def predict(self, rows):
        return [int(value > 2) for value in rows["x"]]


estimator = Estimator()


def function(records):
    return [int(record["x"].sum() > 2) for record in records]
"""


class Records:
    def __len__(self):
        return 4

    def __getitem__(self, index):
        return {"x": np.array([index, 1.0]), "label": int(index > 1)}


def questions():
    """Yield the name of a cache, its model and its inputs."""
    frame = pd.DataFrame({"x": [1, 2, 3, 4], "z": [0.5, None, 1, 2], "label": [0, 0, 1, 1]})
    yield "plain", "kept:estimator", frame
    yield "nullable", "kept:estimator", frame.convert_dtypes()
    yield "arrow", "kept:estimator", frame.convert_dtypes(dtype_backend="pyarrow")
    if not poqi.__version__.startswith("0.9."):
        yield "records", "kept:function", Records()


def pickles():
    question = Question(
        4, 0, predictions=parse_patterns("ABBB"), properties=(VALIDITY,), network="asynchronous"
    )
    yield "question", question
    yield "answer", answer(question)
    yield "check", poqi.check(4, 0, "validity", predictions="ABBB")
    for cache, model, inputs in questions():
        yield f"asked-{cache}", poqi.ask({"model": model}, inputs, cache=cache)


if __name__ == "__main__":
    with ZipFile(sys.argv[1], "w", ZIP_LZMA) as archive, TemporaryDirectory() as folder:
        os.chdir(folder)
        sys.dont_write_bytecode = True
        Path("kept.py").write_text(MODELS)
        for name, result in pickles():
            archive.writestr(f"{name}.pickle", pickle.dumps(result))
        for path in ("kept.py", *Path().glob("*/*.npz")):
            archive.write(path)
