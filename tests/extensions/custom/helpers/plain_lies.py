"""Reference for the lies in the random protocols, found in another way than by the checker.

The checker takes any message apart and replaces parts.  This module knows the few forms of messages
that random protocols have.  It lists every message of these forms, and keeps those that are close
enough to one that was sent.
"""

from collections.abc import Collection, Iterator
from itertools import combinations, permutations, product
from typing import Any

from poqi import Signed


def certificate_in(message: Any) -> list[Signed] | None:
    """Return the list of signatures that a message is, or ends in."""
    last = message[-1] if type(message) is tuple else message
    return last if type(last) is list else None


def signatures(message: Any) -> list[Signed]:
    """Return the signatures in a message."""
    return [message] if type(message) is Signed else certificate_in(message) or []


def with_other_numbers(lie: Any, sent: Collection[Any]) -> Iterator[Any]:
    """Yield an unsigned tuple with one number above or below all that its field has in ``sent``."""
    if not isinstance(lie, tuple) or type(lie) is Signed or signatures(lie):
        return
    for index, part in enumerate(lie):
        alike = [one[index] for one in sent if type(one) is type(lie)]
        numbers = [number for number in alike if type(number) is int]
        for number in (max(numbers) + 1, min(numbers) - 1) if type(part) is int else ():
            parts = [*lie[:index], number, *lie[index + 1 :]]
            yield getattr(lie, "_make", tuple)(parts)


def _renamed(message: Any, liar: int) -> Iterator[Any]:
    """Yield the messages in which ``liar`` signs in place of one signer, or of all."""
    signers = {one.signer for one in signatures(message)}
    for replaced in [signers, *({one} for one in signers)] if signers else ():
        signed = [Signed(liar if by in replaced else by, it) for by, it in signatures(message)]
        if type(message) is tuple:
            yield (*message[:-1], signed)
        else:
            yield signed if type(message) is list else signed[0]


class PlainLies:
    """What the processes ``lying`` can send, given the messages that are ``sent`` in some run."""

    def __init__(self, sent: Collection[Any], lying: Collection[int]) -> None:
        self.lying = lying
        self.sizes = {len(it) for it in map(certificate_in, sent) if it}
        self.whole = [*sent, *(it for one in sent for liar in lying for it in _renamed(one, liar))]
        self.signatures = {repr(it): it for one in self.whole for it in signatures(one)}
        self.certificates = {repr(it) for it in map(certificate_in, self.whole) if it}

    def assembled(self) -> Iterator[Any]:
        """Yield every message of the known forms that is close to a whole one."""
        signed = list(self.signatures.values())
        lists = [list(some) for size in (1, 2) for some in product(signed, repeat=size)]
        dictionaries = [
            dict.fromkeys(it) for size in (1, 2, 3) for it in permutations(range(3), size)
        ]
        pairs = [("pair", *numbers) for numbers in product(range(3), repeat=2)]
        proofs = [("proof", *parts) for parts in product(range(3), lists)]
        for lie in *signed, *lists, *dictionaries, *pairs, *proofs:
            alike = [one for one in self.whole if type(one) is type(lie)]
            alike = [one for one in alike if type(one) is not tuple or one[0] == lie[0]]
            if any(self._is_close(lie, one, alike) for one in alike):
                yield lie

    def built(self) -> Iterator[Any]:
        """Yield the messages with an empty certificate, or with one made of single signatures."""
        numbers = {one[1] for one in self.whole if type(one) is tuple and one[0] == "proof"}
        for whole in filter(certificate_in, self.whole):
            old, is_proof = certificate_in(whole), type(whole) is tuple
            yield from [("proof", number, []) for number in numbers] if is_proof else [[]]
            if len({repr(one.value) for one in old}) > 1 or len(old) not in self.sizes:
                continue
            for value, certificate in self._bundles(old):
                if not is_proof:
                    yield certificate
                else:
                    fitting = [value] if whole[1] == old[0].value else numbers
                    yield from (("proof", number, certificate) for number in fitting)

    def _bundles(self, old: list[Signed]) -> Iterator[tuple[Any, list[Signed]]]:
        """Yield each signed value with each certificate for it, as long as ``old`` if possible."""
        for _, value in self.signatures.values():
            signers = {by for by, it in self.signatures.values() if repr(it) == repr(value)}
            signers.update(self.lying)
            for some in combinations(sorted(signers), min(len(old), len(signers))):
                yield value, [Signed(by, value) for by in some]

    def _is_close(self, lie: Any, whole: Any, alike: list[Any]) -> bool:
        if type(lie) is Signed:
            return True
        if type(lie) is list:
            return self._can_stand_for(lie, whole)
        if type(lie) is dict:
            keys = {key for one in alike for key in one}
            return any(
                [*lie] == [*dict.fromkeys(new if key == old else key for key in whole)]
                for old, new in product(whole, keys)
            )
        (kind, first, second), (_, old_first, old_second) = lie, whole
        if all(one[1] != first for one in alike):
            return False
        if kind == "pair":
            is_one_change = first == old_first or second == old_second
            is_everywhere = first == second and old_first == old_second
            return any(one[2] == second for one in alike) and (is_one_change or is_everywhere)
        if first == old_first:
            return self._can_stand_for(second, old_second)
        everywhere = [Signed(by, first if it == old_first else it) for by, it in old_second]
        return repr(second) in (repr(old_second), repr(everywhere))

    def _can_stand_for(self, lie: list[Signed], whole: list[Signed]) -> bool:
        """Return whether a liar can make the certificate ``lie`` out of ``whole``."""
        texts, old_texts = list(map(repr, lie)), list(map(repr, whole))
        if repr(lie) in self.certificates:
            return True
        if len(lie) != len(whole):
            return len(lie) < len(whole) and set(texts) <= set(old_texts)
        changed = [pair for pair in zip(lie, whole, strict=True) if repr(pair[0]) != repr(pair[1])]
        if len(changed) < 2:
            is_mixed = len({repr(one.value) for one in whole}) > 1
            if all(
                is_mixed
                or new.signer in (*self.lying, old.signer)
                or repr(new.value) == repr(old.value)
                for new, old in changed
            ):
                return True
        if [one.signer for one in lie] != [one.signer for one in whole]:
            return False
        for value in (one.value for one in lie):
            others = [repr(Signed(one.signer, value)) for one in whole]
            own_stay = [
                repr(old) if old.signer in self.lying else new
                for new, old in zip(others, whole, strict=True)
            ]
            if texts in (others, own_stay) and self.signatures.keys() >= set(others):
                return True
        return False
