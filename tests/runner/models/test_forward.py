"""A network gets the arguments that its ``forward`` takes, as in the user's own loop."""

import pytest

from poqi_runner.models.networks.forward import ForwardSignature, NetworkCall


@pytest.mark.parametrize(
    ("forward", "arguments", "call"),
    [
        (lambda x: 0, (1, 2), NetworkCall((1,))),
        (lambda x, mask=None: 0, (1, 2, 3), NetworkCall((1, 2))),
        (lambda x, mask=None: 0, ({"id": 1, "x": 2},), NetworkCall((), {"x": 2})),
        (lambda **named: 0, ({"a": 1, "b": 2},), NetworkCall((), {"a": 1, "b": 2})),
        (lambda x=None, **named: 0, ({"image": 1},), NetworkCall((1,))),
        (lambda x, mask: 0, ({"ids": 1, "mask": 2},), NetworkCall((1, 2))),
        (None, (1, 2), NetworkCall((1, 2))),
    ],
)
def test_the_usual_call_passes_what_the_signature_takes(forward, arguments, call):
    assert ForwardSignature(forward).usual_call(arguments) == call


def test_the_other_call_passes_a_dict_whole_and_a_list_in_parts():
    signature = ForwardSignature(lambda x: 0)
    assert signature.other_call(({"a": 1},)) == NetworkCall(({"a": 1},))
    assert signature.other_call(([1, 2],)) == NetworkCall((1, 2))
    with pytest.raises(TypeError, match="neither a dict nor a list"):
        signature.other_call((1,))


def test_several_keys_must_be_usual_or_enough_for_a_call():
    signature = ForwardSignature(lambda left, right: 0)
    for keys in ["signal"], ["image", "id"], ["left", "right", "id"]:
        signature.check_keys(keys)
    with pytest.raises(ValueError, match="the keys 'left', 'id', and it is unclear"):
        signature.check_keys(["left", "id"])
