"""Models in a place or a form that PoQI does not take get an error that shows the way."""

import re
import sys
from types import SimpleNamespace

import pytest

import poqi


class UnreadDataSet:
    def __len__(self):
        return 3

    def __getitem__(self, _):
        pytest.fail("the data set was read")


@pytest.mark.parametrize(
    "models", [[len, max], {"a": len}, len, (SimpleNamespace(predict=len),), ["hf:a/b", len]]
)
def test_models_in_place_of_answers_are_shown_the_call_of_ask(models):
    with pytest.raises(ValueError, match=re.escape("poqi.evaluate(poqi.ask(models, inputs))")):
        poqi.evaluate(models, UnreadDataSet())


def test_votes_that_look_like_models_are_still_votes():
    assert poqi.evaluate(["a:b", "a:b", "a:c", "a:b"], ["a:b"]).accuracy["poqi"] == 1
    with pytest.raises(ValueError, match="there are no models"):
        poqi.evaluate([])


@pytest.mark.usefixtures("own_folder")
@pytest.mark.parametrize(
    ("model", "advice"),
    [
        ("timm:resnet18.a1_in1k", r"as hf:timm/resnet18.a1_in1k$"),
        ("timm:resnet18?resize=32", r"as hf:timm/resnet18, followed by the tag"),
        ("timm:resnet18@own.pt", r"hf:timm/resnet18,.* module:function@own.pt$"),
        ("timmy:resnet18", r"as module:function$"),
    ],
)
def test_a_name_of_timm_points_to_the_hub(model, advice, tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "timm", None)
    (tmp_path / "own.pt").touch()
    with pytest.raises(ValueError, match=advice):
        poqi.ask([model], ["input"])
