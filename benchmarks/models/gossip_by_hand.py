"""The search of gossip.py that one would write without a checker: deepcopy, a set and a queue."""

from collections import deque
from copy import deepcopy

from gossip import CHANGES, ReplicatedSet, disagree


def content(replica):
    return tuple(replica.added), tuple(replica.removed)


def successors(sets, made, sent):
    for me, ours in enumerate(sets):
        for change in ours.changes((made[me] + 1, me)) if made[me] < CHANGES else ():
            new = deepcopy(ours)
            new.change(*change)
            more = tuple(count + (one == me) for one, count in enumerate(made))
            yield (*sets[:me], new, *sets[me + 1 :]), more, {**sent, (me, content(new)): new}
        for (sender, _), theirs in sent.items():
            if sender != me:
                new = deepcopy(ours)
                new.merge(deepcopy(theirs))
                yield (*sets[:me], new, *sets[me + 1 :]), made, sent


waiting, known = deque([((ReplicatedSet(), ReplicatedSet()), (0, 0), {})]), set()
while waiting:
    for sets, made, sent in successors(*waiting.popleft()):
        key = tuple(map(content, sets)), made, frozenset(sent)
        if key not in known:
            assert not disagree(*sets)
            known.add(key)
            waiting.append((sets, made, sent))
print(len(known) + 1, "states")
