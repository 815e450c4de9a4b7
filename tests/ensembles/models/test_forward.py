"""A network gets the arguments that its ``forward`` takes, as in the user's own loop."""

import pytest

from poqi_ensembles.models.model import NetworkCall
from poqi_ensembles.models.networks.forward import ForwardSignature


@pytest.mark.parametrize(
    ("forward", "arguments", "call"),
    [
        (lambda x: 0, (1, 2), NetworkCall((1,))),
        (lambda x, mask=None: 0, (1, 2, 3), NetworkCall((1, 2))),
        (lambda x, mask=None: 0, ({"id": 1, "x": 2},), NetworkCall((), {"x": 2})),
        (lambda **named: 0, ({"a": 1, "b": 2},), NetworkCall((), {"a": 1, "b": 2})),
        (lambda x=None, **named: 0, ({"image": 1},), NetworkCall((1,))),
        (lambda x, a=0, mask=0: 0, ({"ids": 1, "mask": 2},), NetworkCall((1,), {"mask": 2})),
        (lambda x, mask=None: 0, ({"image": 1}, 2), NetworkCall((1, 2))),
        (lambda: 0, (1, 2), NetworkCall((1,))),
        (None, (1, 2), NetworkCall((1, 2))),
    ],
)
def test_the_usual_call_passes_what_the_signature_takes(forward, arguments, call):
    assert ForwardSignature(forward).usual_call(NetworkCall(arguments)) == call


@pytest.mark.parametrize(
    ("forward", "call"),
    [
        (lambda image, meta=None: 0, NetworkCall((), {"image": 1, "meta": 2})),
        (lambda x=None, *, meta=None: 0, NetworkCall((1,), {"meta": 2})),
        (lambda meta: 0, NetworkCall((), {"meta": 2})),
    ],
)
def test_a_spare_part_is_passed_by_its_key(forward, call):
    given = NetworkCall(({"image": 1},), {"meta": 2})
    assert ForwardSignature(forward).usual_call(given) == call


@pytest.mark.parametrize(
    ("forward", "call"),
    [
        (lambda image, other, last: 0, NetworkCall((1, 2, 3))),
        (lambda x, mask=None: 0, NetworkCall((1,), {"mask": 3})),
        (lambda x, flag=False, other=0, meta=None: 0, NetworkCall((1,), {"meta": 2})),
        (lambda meta, image: 0, NetworkCall((), {"image": 1, "meta": 2})),
    ],
)
def test_a_field_of_a_named_tuple_goes_to_the_parameter_of_its_name(forward, call):
    fields = ["image", "meta", "mask"]
    assert ForwardSignature(forward).usual_call(NetworkCall((1, 2, 3)), fields) == call


def test_keys_that_the_user_names_also_go_to_further_keywords():
    signature = ForwardSignature(lambda image, **others: 0)
    record = {"image": 1, "meta": 2}
    assert signature.usual_call(NetworkCall((record,))) == ((), {"image": 1})
    assert signature.usual_call(NetworkCall((record,)), are_named=True) == ((), record)


def test_the_other_call_passes_a_dict_whole_and_a_list_in_parts():
    signature = ForwardSignature(lambda x: 0)
    for first, positional in ({"a": 1}, ({"a": 1},)), ([1, 2], (1, 2)):
        assert signature.other_call(NetworkCall((first, 3), {"b": 4})) == (positional, {"b": 4})
    with pytest.raises(TypeError, match="neither a dict nor a list"):
        signature.other_call(NetworkCall((1,)))


def test_several_keys_must_be_usual_or_enough_for_a_call():
    signature = ForwardSignature(lambda left, right: 0)
    for keys in ["signal"], ["image", "id"], ["left", "right", "id"]:
        signature.check_keys(keys)
    with pytest.raises(ValueError, match="the keys 'left', 'id', and it is unclear"):
        signature.check_keys(["left", "id"])


@pytest.mark.parametrize(
    ("forward", "expected"),
    [
        (lambda x: 0, False),
        (lambda x, flag=False: 0, False),
        (lambda x, *, mask=None: 0, True),
        (lambda *parts: 0, True),
        (lambda x, **others: 0, True),
    ],
)
def test_a_network_takes_more_if_it_has_a_further_parameter_that_is_no_flag(forward, expected):
    assert ForwardSignature(forward).takes_more_than(1) == expected
