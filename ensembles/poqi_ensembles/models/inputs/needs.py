"""The columns of a table that models ask for.  What they state beats any guess about a column."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from functools import cached_property
from importlib.util import find_spec

from poqi_ensembles.models.inputs.prompts import columns_named_in, has_whole_input
from poqi_ensembles.models.model import Features
from poqi_ensembles.models.tabular.columns import ColumnFinder


@dataclass(frozen=True, eq=False)
class ColumnNeeds:
    """What the models of a run state about their inputs.

    Attributes:
        prompts: the prompt of each chat model.
        others: gives the features of each other model.  That can load it, and so waits until a
            table is read.
    """

    prompts: Sequence[str] = ()
    others: Sequence[Callable[[], Features]] = ()

    @cached_property
    def _features(self) -> list[Features]:
        return [features() for features in self.others]

    @property
    def widths(self) -> set[int]:
        """The numbers of features that models take by their position."""
        return {own.width for own in self._features} - {0}

    @property
    def takes_frame(self) -> bool:
        """True if a model is an estimator.  Without pandas, none was fitted on a frame."""
        return any(own.is_estimator for own in self._features) and find_spec("pandas") is not None

    @property
    def takes_numbers(self) -> bool:
        """True if a model gets cells as PoQI converts them, unlike prompts and estimators."""
        are_estimators = all(own.is_estimator for own in self._features) and self.takes_frame
        return not are_estimators if self.others else not self.prompts

    def fitted(self, columns: Collection[str]) -> list[str]:
        """Return those of the columns that a model takes by name."""
        find = ColumnFinder(columns)
        names = {find(name) for own in self._features for name in own.names}
        return [name for name in columns if name in names]

    def prompted(self, columns: Collection[str]) -> list[str]:
        """Return those of the columns that a prompt names."""
        names = {name for prompt in self.prompts for name in columns_named_in(prompt, columns)}
        return [name for name in columns if name in names]

    def has_whole_rows(self, columns: Collection[str]) -> bool:
        """Return whether a model gets every input column, because it does not name its own."""
        if "input" not in columns and any(map(has_whole_input, self.prompts)):
            return True
        find = ColumnFinder(columns)
        return not all(any(map(find, own.names)) for own in self._features)
