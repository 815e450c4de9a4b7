"""Pickle a result of each kind that the installed PoQI has: ``python pickle_results.py FILE``.

Names after the file select some of the results.
"""

import pickle
import sys
from importlib import import_module
from zipfile import ZIP_LZMA, ZipFile

import numpy as np

import poqi

VOTES = {"ann": "aabc", "bob": "aabc", "eve": "bacb", "joe": "abbb"}
SCORES = {name: np.eye(3)[[*map("abc".index, own)]] * 0.7 + 0.1 for name, own in VOTES.items()}
LISTS = {name: [*own] for name, own in VOTES.items()}
PICTURES = {"wide": np.eye(2, 3, dtype=int), "tall": np.eye(3, 2, dtype=int)}
CAR = [{"boxes": [[0, 0, 10, 10]], "labels": ["car"], "scores": [0.5]}]

# A table of this size that is mostly empty stays a list of votes.
CROWD = {
    "task": [*range(4)] * 4 + [*range(4, 1100)],
    "worker": [*sorted([*range(4)] * 4), *range(4, 1100)],
    "label": [*"".join(VOTES.values()), *"a" * 1096],
}


def question():
    """Return a question for the search by views, which releases up to 0.22 called ``composed``."""
    asked = import_module("poqi_checker.question").Question
    patterns = import_module("poqi_checker.instance").parse_patterns("?AAB")
    return asked(4, 1, network="asynchronous", engine="views", predictions=patterns, views=1)


CALLS = {
    "scores": lambda: poqi.agree([*SCORES.values()]),
    "attack": lambda: poqi.agree([*SCORES.values()], faulty=[2], attack="random"),
    "paper": lambda: poqi.agree([*SCORES.values()], profile="paper"),
    "votes": lambda: poqi.agree(LISTS),
    "weights": lambda: poqi.agree(LISTS, weights=[2, 1, 1, 1]),
    "crowd": lambda: poqi.agree(CROWD, sample="task", model="worker", answer="label"),
    "tags": lambda: poqi.agree([[{"cat", "dog"}, {"cat"}]] * 4),
    "numbers": lambda: poqi.agree([[1.0], [2.0], [3.0], [40.0]], kind="numbers"),
    "masks": lambda: poqi.agree([PICTURES] * 4, kind="masks"),
    "boxes": lambda: poqi.agree([CAR] * 4, kind="boxes"),
    "certify": lambda: poqi.certify(LISTS, [*"aabc"]),
    "robustness": lambda: poqi.robustness(LISTS, [*"aabc"]),
    "evaluation": lambda: poqi.evaluate(SCORES, [0, 0, 1, 2], faulty_nodes=["eve"]),
    "counted evaluation": lambda: poqi.evaluate(LISTS, [*"aabc"]),
    "check": lambda: poqi.check(
        4, 1, profile="literal", predictions="?AAB", views=1, properties=["agreement"]
    ),
    "question": question,
    "answer": lambda: import_module("poqi_checker.answer").answer(question()),
    "experiment": lambda: poqi.experiment(SCORES, [0, 0, 1, 2], seeds=2, workers=1),
}

if __name__ == "__main__":
    with ZipFile(sys.argv[1], "w", ZIP_LZMA) as archive:
        for name, call in CALLS.items():
            if sys.argv[2:] and name not in sys.argv[2:]:
                continue
            try:
                result = call()
                repr(result)  # Printing fills caches, which are pickled too.
                archive.writestr(name, pickle.dumps(result))
            except (
                AttributeError,
                ImportError,
                TypeError,
                ValueError,
                pickle.PicklingError,
            ) as error:
                print(f"{name} is left out: {error}")
