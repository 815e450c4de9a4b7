"""A chat model while it answers the inputs: a request for each, and each reply stored at once.

If a server stays down or rejects the key, the run ends; the answers so far are kept.
"""

import sys
from collections import deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import islice
from typing import TYPE_CHECKING

from poqi_common.progress import StepProgress
from poqi_ensembles.models.asking.answering import AnsweringModel, Job, ModelProgress
from poqi_ensembles.models.asking.checks import identity_of
from poqi_ensembles.models.asking.outages import FailureStreak, control_inputs, is_outage
from poqi_ensembles.models.cache.authors import TAKEOVER
from poqi_ensembles.models.cache.replies import CachedReplies
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.inputs.prompts import filled, prompt_of, system_prompt_of
from poqi_ensembles.models.load import naming_model
from poqi_ensembles.models.model import ModelLoadError, UnansweredError
from poqi_ensembles.models.names import address_of
from poqi_ensembles.models.servers.pacing import OverloadedError
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError

if TYPE_CHECKING:
    from poqi_ensembles.models.servers.chat import ChatClient, ChatReply


class ChatModel(AnsweringModel):
    """Model that is named ``chat:NAME@ADDRESS``."""

    _file: CachedReplies

    def __init__(self, name: str, given: str, job: Job) -> None:
        """Read the model's replies."""
        identity, address = identity_of(given, job.options), address_of(given)
        assert identity is not None
        self._prompt = prompt_of(address, job.options)
        system = system_prompt_of(address, job.options)
        path = job.cache / f"{name}.npz"
        file = CachedReplies(path, identity, address, self._prompt, system, job.options.classes)
        super().__init__(name, given, job, file)
        self._streak = FailureStreak()
        self._has_asked = False

    @cached_property
    def _client(self) -> ChatClient:
        with naming_model(str(self._given)):
            from poqi_ensembles.models.servers.chat import client_for  # Only servers need msgspec.

            return client_for(str(self._given), self._job.options)

    def greet(self) -> None:
        """Ask the first question, which shows a wrong address, name or key."""
        if not self._must_be_asked():
            return
        try:
            self._ask_alone(self._pending.waiting()[0])
            self._is_given_up()
        except UnansweredError as error:
            raise ModelLoadError(f"{self._name}: {error}") from None
        self._pending.failures.clear()
        if self._file.answers:
            self._save()

    def run(self) -> ModelProgress:
        """Ask about the inputs that have no answer yet, and save all answers."""
        with self._running():
            if not self._ask_about_waiting():
                self._switch_author()
                self._ask_about_waiting()
        return self._conclude()

    def _keys_for(self, inputs: InputSet) -> Sequence[bytes]:
        return self._file.keys_for(inputs)

    def _ask_about_waiting(self) -> bool:
        """Ask about the inputs that lack an answer; return False as soon as it is replaced."""
        waiting = deque(self._pending.waiting())
        repeated: set[int] = set()
        done = 0
        with StepProgress(len(waiting), "inputs") as progress:
            while waiting and not self._pending.is_hopeless:
                # The requests pause while a server is in doubt, and all that were sent return.
                replies = self._client.replies(lambda busy: self._next_of(waiting, busy))
                for position, reply in replies:
                    self._receive(position, reply)
                    if _may_pass(reply) and position not in repeated:
                        repeated.add(position)
                        waiting.append(position)
                    else:
                        done += 1
                    progress(done, f" for {self._name}")
                    self._save_if_due()
                if self._is_given_up():
                    break
                if self._is_replaced():
                    return False
        return True

    def _next_of(self, waiting: deque[int], under_way: int) -> tuple[int, str] | None:
        """Take the next input and its prompt; None if no further request may be sent now."""
        authors = self._authors
        is_another_model = len(authors.foreign) >= (TAKEOVER if authors.own else 1)
        if is_another_model or self._streak.may_be_suspicious_after(under_way):
            return None
        while waiting and not self._pending.is_hopeless:
            position = waiting.popleft()
            # It may have tested the server in the meantime.
            if not self._pending.is_answered(position):
                if (question := self._question(position)) is not None:
                    self._streak.note_request(position)
                    return position, question
        return None

    def _question(self, position: int) -> str | None:
        """Return the prompt for an input; None if it has none, which is noted as its failure."""
        try:
            row = self._pending.inputs.row(position)
            return filled(self._prompt, row, self._job.options.classes)
        except DataError as error:
            self._pending.failures[position] = str(error)
            return None

    def _ask_alone(self, position: int) -> None:
        question = self._question(position)
        if question is not None:
            self._streak.note_request(position)
            self._receive(position, self._client.replies_to([question])[0])

    def _look_for_first_author(self) -> None:
        # One reply can come from a gateway's fallback, and must not cost all paid answers.
        answered = filter(self._pending.is_answered, range(len(self._pending.keys)))
        for position in [*islice(answered, TAKEOVER)]:
            if not self._authors.own:
                self._ask_alone(position)

    def _receive(self, position: int, reply: ChatReply | ValueError) -> None:
        """Store a reply, or note why there is none."""
        self._has_asked = True
        self._streak.note_result(position, reply if isinstance(reply, ValueError) else None)
        pending = self._pending
        if isinstance(reply, ValueError):
            pending.failures[position] = str(reply)
        elif foreign := self._authors.why_foreign(reply.author):
            pending.failures[position] = foreign
        elif not pending.is_answered(position):
            self._authors.note_version(reply.version)
            pending.failures.pop(position, None)
            self._file.add(pending.keys[position], reply.text)

    def _is_given_up(self) -> bool:
        """Test a server that keeps failing, and return whether it refuses every input.

        Raises:
            UnansweredError: it is down, or stays busy.
        """
        if not self._streak.is_suspicious:
            return False
        error = self._streak.errors[0]
        for position in control_inputs(error, self._pending, size=self._size_of):
            self._ask_alone(position)
            if not self._streak.errors:
                self._streak.excuse()
                return False
        if isinstance(error, UnansweredError) or is_outage(error):
            raise UnansweredError(error)
        return True

    def _size_of(self, position: int) -> int:
        with suppress(DataError):
            return len(str(self._pending.inputs.row(position)))
        return sys.maxsize

    def _save(self) -> Mapping[str, AnyArray]:
        if self._has_asked:
            self._note_warnings(self._client.warnings())
        return super()._save()


def _may_pass(reply: ChatReply | ValueError) -> bool:
    """Return whether an input is worth another turn at the end, when an outage may be over.

    A busy server has been waited for until the deadline already.
    """
    is_failure = isinstance(reply, ValueError) and is_outage(reply)
    return is_failure and not isinstance(reply, OverloadedError)
