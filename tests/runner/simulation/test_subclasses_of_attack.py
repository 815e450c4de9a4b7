"""A user's attack can have a member ``crashed`` of its own, and the keyword still works."""

from copy import deepcopy
from dataclasses import dataclass, replace

import pytest

from poqi import Attack
from poqi_runner.simulation.attacks import roles_in


class WithMethod(Attack):
    def crashed(self):
        return 7


class WithProperty(Attack):
    @property
    def crashed(self):
        return 7


class WithConstant(Attack):
    crashed = 7


class WithState(Attack):
    def __init__(self, *values, **keywords):
        self.crashed = 7
        super().__init__(*values, **keywords)


@dataclass(frozen=True)
class WithInheritedMethod(WithMethod):
    delay: int = 0


@dataclass(frozen=True)
class WithField(Attack):
    crashed: int = 7


@dataclass(frozen=True)
class WithOtherField(Attack):
    delay: int = 0


@pytest.mark.parametrize(
    "kind", [WithMethod, WithProperty, WithConstant, WithState, WithInheritedMethod]
)
@pytest.mark.parametrize("keywords", [{"crashed": (2,)}, {}])
def test_an_own_member_stays_and_crashes_no_node(kind, keywords):
    attack = deepcopy(kind((0,), **keywords))
    assert (attack.crashed() if isinstance(attack, WithMethod) else attack.crashed) == 7
    assert roles_in(attack, 3).honest == ([1] if keywords else [1, 2])


def test_an_own_field_gets_the_keyword():
    attack = WithField((0,), crashed=2)
    assert (attack.crashed, roles_in(attack, 3).honest) == (2, [1, 2])


@pytest.mark.parametrize("kind", [Attack, WithOtherField])
def test_the_keyword_names_the_nodes_that_are_down(kind):
    attack = kind((0,), 5, 2.0, crashed=(2,))
    assert (attack.faulty, attack.seed, attack.amplitude, attack.crashed) == ((0,), 5, 2.0, (2,))
    assert replace(attack, seed=1).crashed == (2,)
    assert replace(attack, crashed=()) == kind((0,), 5, 2.0) != attack


def test_an_own_constructor_passes_the_keyword_on():
    class Recording(Attack):
        def __init__(self, faulty, **keywords):
            self.keywords = keywords
            super().__init__(faulty, **keywords)

    assert Recording((0,), crashed=(2,)).keywords == {"crashed": (2,)}
