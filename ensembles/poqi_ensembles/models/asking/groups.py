"""Which models are in memory together, and whose turn it is.

Networks that take images form a group as far as memory allows.  They go through the inputs side
by side, each in batches of its own size, and share one :class:`.ImageSupply`.  Any other model is a
group of one.
"""

import gc
import sys
from collections import deque
from collections.abc import Iterator, Mapping
from itertools import groupby
from typing import cast

from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.resources import affordable_mebibytes, occupied_kibibytes
from poqi_common.words import counted
from poqi_ensembles.models.asking.answering import AnsweringModel, Job, ModelProgress
from poqi_ensembles.models.asking.calling import CalledModel
from poqi_ensembles.models.asking.chatting import ChatModel
from poqi_ensembles.models.asking.supply import ImageSupply
from poqi_ensembles.models.functions import FreshImport
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import ModelLoadError, is_out_of_memory


def answer_in_groups(
    models: dict[str, AnsweringModel], inputs: InputSet, job: Job
) -> Iterator[ModelProgress]:
    """Let all models answer, and yield what became of each.  ``models`` is emptied, to free them.

    Raises:
        DataError: a model cannot work, or a file cannot be written.  All answers so far are saved.
    """
    names = [*models]
    queue = deque(_in_order(models))
    models.clear()
    while queue:
        if isinstance(queue[0], ChatModel):
            yield cast("ChatModel", queue.popleft()).run()
        else:
            done = _Group(queue, inputs, job).run()
            yield from sorted(done, key=lambda progress: names.index(progress.name))


def _in_order(models: Mapping[str, AnsweringModel]) -> list[AnsweringModel]:
    """Move all possible networks to the first of them, and let neighbours share their module."""
    order = [*models.values()]
    first = next((at for at, model in enumerate(order) if _may_share(model)), len(order))
    order[first:] = sorted(order[first:], key=lambda model: not _may_share(model))
    for module, neighbours in groupby(order, _module_of):
        imported = FreshImport(module)
        for model in neighbours:
            if isinstance(model, CalledModel) and (module or model.is_pickle):
                model.imported = imported if module else FreshImport("")
    return order


def _may_share(model: AnsweringModel) -> bool:
    return isinstance(model, CalledModel) and model.may_share_images


def _module_of(model: AnsweringModel) -> str:
    return model.module if isinstance(model, CalledModel) else ""


class _Group:
    """The models from the head of a queue that answer together."""

    def __init__(self, queue: deque[AnsweringModel], inputs: InputSet, job: Job) -> None:
        self._queue, self._inputs, self._job = queue, inputs, job
        self._members: list[CalledModel] = []
        self._done: list[ModelProgress] = []
        self._has_garbage = False
        self._most = affordable_mebibytes() * 1024 if _may_share(queue[0]) else 0
        """KiB that the process may occupy while it has several networks."""

    def run(self) -> list[ModelProgress]:
        """Load the models, let them answer, and free them."""
        self._gather()
        self._answer(self._members)
        self._collect_garbage()
        return self._done

    def _gather(self) -> None:
        """Load networks until their weights would take half the memory; the rest is for work."""
        if not _may_share(self._queue[0]):
            self._load_next()
            return
        began, largest = occupied_kibibytes(), 0
        while self._queue and _may_share(model := self._queue[0]):
            assert isinstance(model, CalledModel)
            before = occupied_kibibytes()
            expected = max(largest, model.measure_weights() // 1024)
            if self._members and before + expected > (began + self._most) / 2:
                return
            if not self._load_next():
                return
            largest = max(largest, occupied_kibibytes() - before)

    def _load_next(self) -> bool:
        """Take the next model into the group; return False if there is no memory for it."""
        model = self._queue[0]
        assert isinstance(model, CalledModel)
        try:
            with TaskProgress(f"loading {model.name}"):
                model.begin()
        except (MemoryError, ModelLoadError) as error:
            if not (self._members and is_out_of_memory(error)):
                raise
            is_loaded = False
        else:
            is_loaded = True
        if not is_loaded:  # The exception has held what was loaded until here.
            self._unload(model)
            return False
        self._queue.popleft()
        if model.as_image_taker():
            self._members.append(model)
        else:
            self._answer([model])
        return True

    def _answer(self, models: list[CalledModel]) -> None:
        """Ask some models about all inputs, and remove each from the list when it is done."""
        try:
            while models:
                for model in models:
                    model.note_connections()
                with self._supply_for(models) as supply:
                    self._take_turns(models, supply)
        except BaseException:
            for model in models:
                model.save_so_far()
            raise

    def _supply_for(self, models: list[CalledModel]) -> ImageSupply:
        takers = {model.name: taker for model in models if (taker := model.as_image_taker())}
        return ImageSupply(self._inputs, takers, has_given_size=self._job.batch_size is not None)

    def _take_turns(self, models: list[CalledModel], supply: ImageSupply) -> None:
        """Ask the model that is furthest behind, until all are done or one must begin again."""
        count = len(models)
        who = counted(count, "network") if count > 1 else models[0].name
        most, total = max(one.left for one in models), sum(one.left for one in models)
        with StepProgress(most, "inputs") as progress:
            while models:
                model = min(models, key=lambda one: one.next_position)
                if not model.left:
                    self._done.append(model.finish())
                    self._leave(model, models, supply)
                    continue
                progress(most * (1 - sum(one.left for one in models) / total), f" for {who}")
                if not model.answer_batch(supply, len(models)):
                    return
                if models[1:] and (model.lacks_memory or occupied_kibibytes() > self._most):
                    # It goes on in a later group, so that the others cost it no vote.
                    model.save_so_far()
                    self._leave(model, models, supply)
                    self._unload(model)
                    self._queue.appendleft(model)

    def _leave(self, model: CalledModel, models: list[CalledModel], supply: ImageSupply) -> None:
        models.remove(model)
        supply.leave(model.name)
        later = [*self._members, *self._queue]
        is_needed = any(isinstance(one, CalledModel) and one.shares_import(model) for one in later)
        self._has_garbage |= model.holds_network or bool(model.module and not is_needed)

    def _unload(self, model: CalledModel) -> None:
        model.unload(keeps_module=any(map(model.shares_import, self._members)))
        self._has_garbage = True
        self._collect_garbage()

    def _collect_garbage(self) -> None:
        if self._has_garbage:
            self._has_garbage = False
            gc.collect()  # Networks often refer to themselves.
            if "torch.cuda" in sys.modules:  # ONNX Runtime cannot use what torch keeps.
                sys.modules["torch.cuda"].empty_cache()
