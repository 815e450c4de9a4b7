"""What a process shares with a ``Rebuilt`` survives a step unchanged, or is a blind spot."""

from functools import partial
from types import SimpleNamespace

import pytest

from poqi import Rebuilt
from poqi_checker.system import ModelError
from poqi_custom.processes.blind_spots import BLIND_SPOTS
from poqi_custom.processes.freeze import freeze_together
from poqi_custom.processes.rebuilt import note_shared_parts, observing
from poqi_custom.processes.thaw import thaw

CHANGED = "a method changes a part of Rebuilt(Shelf) directly"
SHARED = "a process shares a list with Rebuilt(Shelf), and one of them changes it"
COPIED = "a process shares an object of the class Token with Rebuilt(Shelf)"


class Token:
    pass


class Shelf:
    def __init__(self):
        self.held = []

    def put(self, *items):
        self.held += items

    def grow(self, place):
        self.held[place].append(1)

    def has(self, item):
        return [held is item for held in self.held]

    def clear(self):
        self.held.clear()

    def distinct(self):
        return len(set(self.held))

    def name(self):
        return getattr(self.held[0], "__name__", None)

    def sizes(self):
        return [len(held) for held in self.held]


@pytest.fixture(autouse=True)
def _no_blind_spots():
    BLIND_SPOTS.clear()
    yield
    BLIND_SPOTS.clear()


def blind_spots():
    """Return the notes, without those of other tests' objects that are only now collected."""
    return [note for note in list(BLIND_SPOTS) if "Shelf" in note]


def after(*steps):
    """Run some steps on the variables of a process, which are copied between them."""
    variables = {"shelf": Rebuilt(Shelf), "other": Rebuilt(Shelf), "own": []}
    for step in steps:
        exec(step, {"Token": Token, "partial": partial}, variables)
        variables = thaw(freeze_together([variables], prepare=note_shared_parts)[0])
    return SimpleNamespace(**variables)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("steps", "result"),
    [
        (["shelf.put([], own, [1])", "pass", "result = shelf.has(own)"], [False, True, False]),
        (["shelf.put([], own)", "shelf.put(own)", "result = shelf.has(own)"], [False, True, True]),
        (["shelf.put(own); own = []", "shelf.grow(0)", "result = shelf.sizes()"], [1]),
        (["own = partial(print); shelf.put(own)", "result = shelf.has(own)"], [True]),
        (
            ["shelf.put(print)", "shelf.put(shelf.held[0])", "result = shelf.has(print)"],
            [True, True],
        ),
        (
            ["shelf.put(print)", "other.put(len)", "result = other.has(len) + shelf.has(len)"],
            [True, False],
        ),
        (["shelf.put(own)", "shelf.clear()", "own.append(1); result = shelf.sizes()"], []),
        (["shelf.has(len); shelf.put(own.pop, own.pop); result = shelf.distinct()"], 1),
        (["shelf.has(own)", "own.append(1); result = shelf.sizes()"], []),
    ],
)
def test_a_part_that_nobody_changes_is_found_again(steps, result):
    assert after(*steps).result == result
    assert blind_spots() == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("steps", "note"),
    [
        (["shelf.held.append([]); shelf.sizes()"], CHANGED),
        (["shelf.put(own); shelf.sizes(); own.append(1); shelf.sizes()"], CHANGED),
        (["shelf.put(own)", "own.append(1)"], SHARED),
        (["shelf.put(own)", "shelf.grow(0)"], SHARED),
        (["shelf.put(own)", "own.append(1); shelf.sizes(); own.pop()"], SHARED),
        (["shelf.put(own); other.put(own); del own", "other.grow(0)"], SHARED),
        (["own = Token(); shelf.put(own)"], COPIED),
        (["own = Token(); shelf.put([own], [own]); del own"], COPIED),
        (["own = Token(); shelf.put(own); shelf.put([own]); del own"], COPIED),
    ],
)
def test_a_change_that_a_rebuilt_object_would_miss_is_a_blind_spot(steps, note):
    after(*steps)
    assert [spot[: len(note)] for spot in blind_spots()] == [note]


@pytest.mark.slow
def test_the_object_itself_may_change_a_part_that_it_was_given_twice_in_a_step():
    state = after("own = [Token()]; shelf.put(own); shelf.put(own); shelf.grow(0); del own")
    assert state.shelf.sizes() == [2, 2]
    assert repr(state.shelf).endswith(".grow(0)")
    assert blind_spots() == []


def test_a_property_may_change_a_part():
    shelf = Rebuilt(Shelf)
    with observing():
        shelf.held.append([])
        assert shelf.sizes() == [0]
    assert blind_spots() == []


def test_the_text_of_a_history_shows_a_shared_part_by_its_content():
    assert (
        repr(after("own = [7]; shelf.put(own); shelf.put(own)").shelf)
        == "Shelf().put([7]).put([7])"
    )


@pytest.mark.slow
def test_a_refused_use_of_a_function_stays_a_blind_spot_if_the_error_is_caught():
    with pytest.raises(ModelError, match="reads __name__ of it") as refusal:
        after("shelf.put(print); shelf.name()")
    assert blind_spots() == [str(refusal.value)]
