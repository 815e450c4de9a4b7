"""Time the commands on neural networks' outputs, compared with a simple vote.

    python benchmarks/evaluate.py                 # 10,000 samples of 10 classes
    python benchmarks/evaluate.py --large         # also 50,000 samples of 1,000 classes
    python benchmarks/evaluate.py --attacks       # only `poqi evaluate`, with every kind of attack
    python benchmarks/evaluate.py --crashes       # only crashed nodes, beside as many liars
    python benchmarks/evaluate.py --sparse        # only reading five million votes, beside pandas
    python benchmarks/evaluate.py --explain       # only explaining the last sample, beside all
    python benchmarks/evaluate.py --table         # only the table of samples, beside its evaluation
    python benchmarks/evaluate.py --beside PYTHON # only evaluations, beside another installation

The simple vote is a plurality vote in NumPy.  All times are CPU times.
"""

import argparse
import os
import resource
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import chdir
from functools import partial
from pathlib import Path
from time import process_time

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.load import read
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import schemas_of
from poqi_runner.paper.outputs import read_outputs, shipped_outputs
from poqi_runner.simulation.attacks import ATTACKS
from poqi_runner.simulation.network import NETWORKS

COMMANDS = ("evaluate --profile hardened", "evaluate", "robustness", "certify -f 1")

EXPLAINED = ("evaluate --profile hardened", "evaluate", "evaluate --faulty-nodes 6")
"""The evaluations to measure with ``--explain`` and ``--table``."""

COMPARED = (
    *EXPLAINED,
    "evaluate --faulty-nodes 6 --attack equivocating --profile paper --html r.html",
    "evaluate --outputs wide --profile paper --faulty-nodes 5,6 --attack colluding",
    "evaluate --outputs wide --profile paper --faulty-nodes 5,6 --attack random",
)
"""The evaluations to measure with ``--beside``; ``wide`` has 1,000 samples of 1,000 classes."""

CRASHED = (
    *(f"evaluate --profile {one}" for one in ("paper", "experiments", "hardened", "synchronous")),
    "evaluate --profile hardened --network asynchronous --samples 300",
)
"""The evaluations to measure with ``--crashes``."""

ATTACKED = tuple(
    f"evaluate --network {network} --attack {attack} --faulty-nodes {faulty}"
    for network in NETWORKS
    for attack in ATTACKS
    for faulty in ("6", "0,3,6")
)
"""The commands to measure with ``--attacks``: one for each combination of network, attack and
faulty nodes.  Either node 6 is faulty, or nodes 0, 3 and 6 are, as in table II of the paper."""


def vote(outputs: NDArray[np.float64] | NDArray[np.float16]) -> float:
    """Take a plurality vote on ``outputs``, and return the CPU time in seconds.

    ``outputs`` has shape (networks, samples, classes).
    """
    began = process_time()
    _, samples, classes = outputs.shape
    votes = np.zeros((samples, classes), dtype=np.int64)
    for network in outputs:
        votes[np.arange(samples), network.argmax(axis=-1)] += 1
    votes.argmax(axis=-1)
    return process_time() - began


def row(
    name: str,
    outputs: NDArray[np.float64] | NDArray[np.float16],
    work: Callable[[], tuple[float, int]],
) -> None:
    """Call ``work``, and print how long it took, next to the time of a simple vote.

    Args:
        name: the text for the first column.
        outputs: the outputs of the networks, on which the simple vote is measured.
        work: runs the benchmark and returns ``(seconds, MiB)``.
    """
    # The speed of the machine changes, so the simple vote is measured again for each row.
    voted = min(vote(outputs) for _ in range(3))
    seconds, memory = work()
    print(
        f"{name:<58}{seconds:>8.2f}{memory:>7,}{voted:>9.3f}{seconds / voted:>9.0f}",
        flush=True,
    )


def running(command: str, *options: str, python: str = sys.executable) -> tuple[float, int]:
    """Run a ``poqi`` command; return ``(CPU seconds, peak memory in MiB)``."""
    words = [python, "-m", "poqi", *command.split(), "--json", *options]
    # Warm the bytecode cache first, as an installed command would have one.
    subprocess.run([*words[:4], "--help"], stdout=subprocess.DEVNULL, check=True)
    process = subprocess.Popen(words, stdout=subprocess.DEVNULL)
    _, status, used = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, words)
    return used.ru_utime + used.ru_stime, used.ru_maxrss // 1024


def write_logits(folder: Path, networks: int, samples: int) -> NDArray[np.float16]:
    """Write true labels and random logits of 1,000 classes, and return the logits."""
    folder.mkdir(exist_ok=True)
    random = np.random.default_rng(0)
    labels = random.integers(1000, size=samples)
    outputs = np.empty((networks, samples, 1000), dtype=np.float16)
    for number, network in enumerate(outputs):
        network[:] = random.standard_normal(network.shape, dtype=np.float32)
        network[np.arange(len(labels)), labels] += 4
        np.save(folder / f"{number}.npy", network)
    np.save(folder / "labels.npy", labels)
    return outputs


def large(folder: Path) -> None:
    """Print how long ``poqi evaluate`` takes for five networks and 1,000 classes.

    The outputs of the networks are random numbers.  They take 0.5 GB in ``folder``.
    """
    outputs = write_logits(folder, networks=5, samples=50_000)
    files = f"--outputs={folder}", f"--labels={folder / 'labels.npy'}"
    name = "evaluate, 50,000 samples x 1,000 classes x 5 networks"
    row(name, outputs, partial(running, "evaluate", *files))


def write_votes(path: Path, are_texts: bool) -> None:
    """Write a million tasks, each of which five of 5,000 workers have labelled."""
    random, tasks = np.random.default_rng(0), np.arange(1_000_000).repeat(5)
    workers = random.integers(1000, size=len(tasks)) + np.arange(len(tasks)) % 5 * 1000
    labels = np.where(random.random(len(tasks)) < 0.6, tasks, random.permutation(tasks)) % 4
    line = "t{},w{},class{}\n" if are_texts else "{},{},{}\n"
    with path.open("w") as file:
        file.write("task,worker,label\n")
        file.writelines(
            map(line.format, tasks.tolist(), workers.tolist(), labels.tolist(), strict=False)
        )


def reading(path: Path, has_schema: bool, with_pandas: bool) -> tuple[float, int]:
    """Read a table; return ``(CPU seconds, peak MiB)``."""
    schemas = schemas_of({"sample": "task", "model": "worker", "answer": "label"})
    request = ReadRequest(schemas=schemas) if has_schema else ReadRequest()
    reader: Callable[[Path], object] = partial(read, request=request)
    if with_pandas:
        from pandas import read_csv

        reader = read_csv
    began = process_time()
    reader(path)
    return process_time() - began, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024


def sparse(path: Path) -> None:
    """Print the best of three times that PoQI and pandas take to read a long table of votes."""
    print(f"{'':<30}{'seconds':>8}{'MiB':>7}{'pandas':>9}{'MiB':>7}{'x pandas':>10}")
    # Each step has a new process, so that the peak of memory is its own.
    with ProcessPoolExecutor(1, max_tasks_per_child=1) as pool:
        for name, has_schema in (
            ("whole numbers, with a schema", True),
            ("texts, without one", False),
        ):
            pool.submit(write_votes, path, not has_schema).result()
            runs = [*pool.map(partial(reading, path, has_schema), [False, True] * 3)]
            (seconds, memory), (peer, peer_memory) = min(runs[::2]), min(runs[1::2])
            print(
                f"{name:<30}{seconds:>8.2f}{memory:>7,}{peer:>9.2f}{peer_memory:>7,}"
                f"{seconds / peer:>10.1f}"
            )


def adding(*options: str) -> None:
    """Print the best of three times for each evaluation, without the options and with them."""
    print(f"{'':<58}{'seconds':>8}{options[0]:>14}{'ratio':>7}")
    for command in EXPLAINED:
        times = [running(command, *words)[0] for words in ((), options) * 3]
        plain, added = min(times[::2]), min(times[1::2])
        print(f"{command:<58}{plain:>8.2f}{added:>14.2f}{added / plain:>7.2f}", flush=True)


def crashing() -> None:
    """Print the times of evaluations with crashed nodes, and with liars in their place."""
    print(f"{'':<66}{'nodes':>6}{'crashed':>9}{'lying':>8}{'ratio':>7}")
    for command in CRASHED:
        for nodes in "6", "5,6":
            crashed, _ = running(command, "--crashed-nodes", nodes)
            # Colluding liars tell all nodes the same, so the caches serve them well.
            lying, _ = running(command, "--faulty-nodes", nodes, "--attack", "colluding")
            print(
                f"{command:<66}{nodes:>6}{crashed:>9.2f}{lying:>8.2f}{crashed / lying:>7.2f}",
                flush=True,
            )


def comparing(other: str) -> None:
    """Print the best of five alternating runs of this PoQI, and of that in another Python."""
    print(f"{'seconds':>8}{'other':>8}{'ratio':>7}{'MiB':>7}{'other':>7}{'ratio':>7}")
    write_logits(Path("wide"), networks=7, samples=1000)
    for command in COMPARED:
        runs = [running(command, python=python) for python in (sys.executable, other) * 5]
        (seconds, memory), (other_seconds, other_memory) = min(runs[::2]), min(runs[1::2])
        print(
            f"{seconds:>8.2f}{other_seconds:>8.2f}{seconds / other_seconds:>7.2f}"
            f"{memory:>7,}{other_memory:>7,}{memory / other_memory:>7.2f}  {command}",
            flush=True,
        )


def main() -> None:
    """Print how long commands take, compared with a simple vote."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--large", action="store_true", help="also 50,000 samples of 1,000 classes")
    parser.add_argument(
        "--attacks", action="store_true", help="only attacks, with 1 and 3 faulty nodes"
    )
    parser.add_argument("--crashes", action="store_true", help="only crashed nodes, beside liars")
    parser.add_argument("--sparse", action="store_true", help="only reading a long table of votes")
    parser.add_argument("--explain", action="store_true", help="only explaining the last sample")
    parser.add_argument("--table", action="store_true", help="only the table of samples")
    parser.add_argument("--beside", metavar="PYTHON", help="the Python of another installation")
    arguments = parser.parse_args()
    if arguments.sparse:
        with tempfile.TemporaryDirectory() as folder:
            sparse(Path(folder, "votes.csv"))
        return
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    if arguments.beside:
        other = str(Path(arguments.beside).absolute())
        # In a clone, both would import the package poqi from the current folder.
        with tempfile.TemporaryDirectory() as folder, chdir(folder):
            comparing(other)
        return
    if arguments.crashes:
        crashing()
        return
    if arguments.explain:
        with tempfile.TemporaryDirectory() as folder:
            adding("--explain", "9999", "--trace", str(Path(folder, "last.itf.json")))
        return
    if arguments.table:
        with tempfile.TemporaryDirectory() as folder:
            adding("--per-sample", str(Path(folder, "samples.csv")))
        return
    print(f"{'':<58}{'seconds':>8}{'MiB':>7}{'numpy, s':>9}{'ratio':>9}")
    outputs = read_outputs(shipped_outputs("cifar10")).vectors.astype(np.float64)
    if arguments.attacks:
        for command in ATTACKED:
            row(command, outputs, partial(running, command))
        return
    for command in COMMANDS:
        running(command)  # The first run also checks the rules, and remembers that they pass.
        row(f"poqi {command}", outputs, partial(running, command))
    if arguments.large:
        with tempfile.TemporaryDirectory() as folder:
            large(Path(folder))


if __name__ == "__main__":
    main()
