"""Time ``poqi compare``, ``poqi check`` and ``poqi certify`` with 5 to 13 nodes.

    python benchmarks/many_nodes.py          # everything, which takes minutes
    python benchmarks/many_nodes.py 7 10     # only what is measured with 7 and with 10 nodes

You can choose

- ``paper``: the command ``poqi compare --paper``, with 5 and with 7 nodes
- ``7``, ``10`` and ``13``: one sample, with this number of nodes
- ``rounds``: 7 nodes in a lock-step network
- ``samples`` and ``samples-at-7``: two samples, with 4 and with 7 nodes
- ``certificates``: the command ``poqi certify``

Each result begins with the wall time and the CPU time.
"""

import resource
import subprocess
import sys
from collections.abc import Iterator
from textwrap import indent
from time import perf_counter

from poqi_checker.answer import answer
from poqi_checker.instance import Pattern
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict

COMMANDS = {
    "paper": (
        *(f"compare --paper -n {n} -f {f}" for n, f in ((5, 1), (7, 1), (7, 2))),
        "check -n 4 -f 1 --samples 3 --property integrity",
    ),
    "7": tuple(f"check -n 7 -f {f} --labels 3 --engine composed --workers 2" for f in (1, 2, 3)),
    "rounds": tuple(
        f"check -n 7 -f {f} --labels 3 --network rounds --engine composed --workers 2"
        for f in (1, 2, 3)
    ),
    "10": ("check -n 10 -f 3 --labels 2 --engine composed --workers 2",),
    "samples": ("check -n 4 -f 1 --labels 3 --samples 2 --engine composed --workers 2",),
    "samples-at-7": tuple(
        f"check -n 7 -f {f} --samples 2 --predictions {patterns} --engine composed"
        for f, patterns in (
            (1, "?AAAAAA,?AAAAAB"),
            (1, "?AAABBB,?AAABBB"),
            (2, "??AAABB,??AABBB"),
            (2, "??AABCC,??AABBC"),
            (3, "???AABB,???AABB"),
        )
    ),
    "certificates": tuple(f"certify -f {f} --profile paper" for f in (1, 2, 3)),
}
"""Group name -> the commands to measure."""


def processor_seconds() -> float:
    """Return the CPU time of this process and its finished children."""
    spent = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    return sum(usage.ru_utime + usage.ru_stime for usage in spent)


def time_commands(names: tuple[str, ...]) -> None:
    """Run each command in ``names``; print its time, and which properties are violated."""
    for arguments in names:
        started, spent = perf_counter(), processor_seconds()
        ran = subprocess.run(
            [sys.executable, "-m", "poqi", *arguments.split()],
            capture_output=True,
            text=True,
            check=False,
        )
        took, cost = perf_counter() - started, processor_seconds() - spent
        print(f"{took:8.1f} s {cost:8.1f} s of CPU time  poqi {arguments}", flush=True)
        if ran.returncode not in (0, 1):
            sys.exit(ran.stderr)
        if arguments.startswith("compare"):
            print(indent(ran.stdout.split("\n\n")[1], " " * 12))
        if not arguments.startswith("check"):
            continue
        verdicts = ran.stdout.partition("\n\n")[0]
        broken = [line.split()[0] for line in verdicts.splitlines() if " violated " in line]
        print(f"{'':12}violated: {', '.join(broken) or 'nothing'}")


def divided(nodes: int, faulty: int) -> Iterator[Pattern]:
    """Yield prediction patterns for every split of the honest nodes among up to three labels.

    Each split is yielded in six arrangements: the faulty nodes come first, last or evenly spaced,
    and equal labels are adjacent or interleaved.
    """
    honest = nodes - faulty
    for first in range(honest, 0, -1):
        for second in range(min(first, honest - first), -1, -1):
            third = honest - first - second
            if third > second:
                continue
            together = [0] * first + [1] * second + [2] * third
            in_turn = [
                label
                for place in range(first)
                for label in range(3)
                if place < (first, second, third)[label]
            ]
            for labels in (together, in_turn):
                for placement in (
                    range(faulty),
                    range(honest, nodes),
                    range(0, nodes, nodes // faulty),
                ):
                    places = set(list(placement)[:faulty])
                    left = iter(labels)
                    yield tuple(None if node in places else next(left) for node in range(nodes))


def time_divisions(nodes: int, faulty: int) -> None:
    """Check every split of the honest nodes among up to three labels, and print the time."""
    started, spent = perf_counter(), processor_seconds()
    patterns = list(dict.fromkeys(divided(nodes, faulty)))
    broken: set[str] = set()
    states = 0
    for pattern in patterns:
        found = answer(Question(nodes, faulty, engine="composed", predictions=(pattern,)))
        states += found.states
        broken |= {r.name for r in found.results if r.verdict is Verdict.VIOLATED}
    took, cost = perf_counter() - started, processor_seconds() - spent
    what = f"N={nodes}, f={faulty}: {len(patterns)} divisions"
    print(f"{took:8.1f} s {cost:8.1f} s of CPU time  {what}")
    print(f"{'':12}violated: {', '.join(sorted(broken)) or 'nothing'}; {states:,} states")


def main() -> None:
    """Measure the groups of commands that the user has named, or all; print the times."""
    asked = sys.argv[1:] or [*COMMANDS, "13"]
    for name, commands in COMMANDS.items():
        if name in asked:
            time_commands(commands)
    if "13" in asked:
        time_divisions(13, 4)


if __name__ == "__main__":
    main()
