"""A printed result lists its first samples.

Tests of :mod:`poqi_ensembles.findings.table` and :mod:`poqi_ensembles.kinds.boxes.result`.
"""

import numpy as np

import poqi

MODELS = "ann", "bob", "eve", "joe"


def test_a_vote_on_classes_lists_the_answers_of_its_models() -> None:
    votes = dict.fromkeys(MODELS, ("cat", "dog")) | {"joe": ("fox", "dog")}
    head, *rows = (line.split() for line in repr(poqi.agree(votes)).split("\n\n")[1].splitlines())
    assert (head[0], *head[-4:]) == ("sample", *MODELS)
    assert [row[:2] for row in rows] == [["0", "cat"], ["1", "dog"]]
    assert rows[0][-1] == "fox"


def test_masks_have_no_table_of_samples() -> None:
    masks = dict.fromkeys(MODELS, np.eye(3, dtype=int)[np.newaxis])
    assert "\nsample " not in repr(poqi.agree(masks, kind="masks"))


def test_ten_of_many_boxes_are_listed() -> None:
    found = {"boxes": [[20 * n, 0, 20 * n + 9, 9] for n in range(12)], "labels": ["car"] * 12}
    found["scores"] = np.full(12, 0.9)
    text = repr(poqi.agree({name: [found] for name in MODELS}, kind="boxes"))
    assert "agree on 12 boxes" in text
    assert text.count(" 4 of 4") == 10
