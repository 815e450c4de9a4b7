"""What PoQI adds to the time of models, beside the loop that a user would write.

    python benchmarks/ask.py [FOLDER_OF_PICTURES] [--samples K] [--only PART ...] [--rounds R]

The loop has one ``DataLoader`` with a worker for each core, and gives each batch to all networks.
The part ``instant`` has seven networks that take no time, as on a quick GPU, and ``real`` has three
ResNets with random weights.  The part ``other`` has texts and a table.

The script needs the extra ``hf``.  By default it cuts pictures from scikit-learn's two photos.
Each side runs in a process of its own, and is timed from after the imports and a short first call.
"""

import argparse
import os
import warnings
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter, process_time
from typing import TYPE_CHECKING, NamedTuple, cast

from poqi_common.resources import cores

if TYPE_CHECKING:
    from collections.abc import Callable

    from torch.nn import Module

    from poqi_runner.arrays import AnyArray

REAL = ("resnet18", "resnet34", "resnet50")

SMALL_COUNT, SMALL_SIDE = 10_000, 32
"""The size of CIFAR's test set."""

REAL_COUNT = 32


class Case(NamedTuple):
    """Networks on some images: a folder, or an array in a file, as ``--data-set`` has one."""

    title: str
    images: Path
    size: int
    are_photos: bool
    are_real: bool = False


class Images:
    """Data set of files or pixels, which does what ``ImageFolder`` and ``CIFAR10`` do."""

    def __init__(self, cells: list[object], transform: Callable[[object], object]) -> None:
        self.cells, self.transform = cells, transform

    def __len__(self) -> int:
        return len(self.cells)

    def __getitem__(self, position: int) -> tuple[object, int]:
        from PIL import Image
        from torchvision.datasets.folder import pil_loader

        cell = self.cells[position]
        picture = (
            pil_loader(cell) if isinstance(cell, Path) else Image.fromarray(cast("AnyArray", cell))
        )
        return self.transform(picture), 0


def build_networks(case: Case) -> dict[str, Module]:
    """Return networks with random weights; one that takes no time looks at 16 pixels."""
    from torch import nn
    from torchvision.models import get_model

    if case.are_real:
        return {name: get_model(name).eval() for name in REAL}
    pick = nn.MaxPool2d(1, (224 if case.are_photos else SMALL_SIDE) // 4)
    return {f"n{n}": nn.Sequential(pick, nn.Flatten(), nn.Linear(48, 10)).eval() for n in range(7)}


def run_loop(case: Case, networks: dict[str, Module]) -> None:
    """Give each batch of one ``DataLoader`` to all networks."""
    import numpy as np
    import torch
    from torchvision import transforms

    cells = [*np.load(case.images)] if case.images.is_file() else sorted(case.images.iterdir())
    steps = [transforms.Resize(256), transforms.CenterCrop(224)] if case.are_photos else []
    steps += [transforms.ToTensor(), transforms.Normalize([0.5] * 3, [0.25] * 3)]
    images = Images(cells, transforms.Compose(steps))
    # A fork is the quickest start of a worker.
    loader = torch.utils.data.DataLoader(
        images, 64, num_workers=cores(), multiprocessing_context="fork"
    )
    with torch.inference_mode():
        scores = [[network(batch) for network in networks.values()] for batch, _ in loader]
    assert sum(len(first) for first, *_ in scores) == case.size


def run_poqi(case: Case, networks: dict[str, Module]) -> None:
    """Let ``poqi.ask`` do the same, and save the answers."""
    from poqi import ask

    steps = {"resize": 256, "crop": 224} if case.are_photos else {}
    with TemporaryDirectory() as cache:
        asked = ask(networks, case.images, prepare={**steps, "mean": 0.5, "std": 0.25}, cache=cache)
    assert len(asked.inputs) == case.size
    assert not any(asked.unanswered.values())


def measure(run: Callable[[Case, dict[str, Module]], None], case: Case) -> tuple[float, float]:
    """Return the wall time and the processor time of one side."""
    from PIL import Image

    warnings.simplefilter("ignore", DeprecationWarning)  # It is about the fork.
    networks = build_networks(case)
    with TemporaryDirectory() as first:
        Image.new("RGB", (SMALL_SIDE, SMALL_SIDE)).save(Path(first, "first.png"))
        run(case._replace(images=Path(first), size=1), networks)
    wall, processor = perf_counter(), sum(os.times()[:4])
    run(case, networks)
    return perf_counter() - wall, sum(os.times()[:4]) - processor


def compare(case: Case, rounds: int) -> None:
    """Print a row with the medians of both sides, which take turns."""
    context = get_context("forkserver")
    context.set_forkserver_preload(["torchvision"])

    def in_process(run: Callable[[Case, dict[str, Module]], None]) -> tuple[float, float]:
        with ProcessPoolExecutor(1, context) as pool:
            return pool.submit(measure, run, case).result()

    times = [(*in_process(run_loop), *in_process(run_poqi)) for _ in range(rounds)]
    loop, loop_cpu, own, own_cpu = map(median, zip(*times, strict=True))
    title = f"{case.size:,} {case.title}"
    print(
        f"{title:<48}{loop:7.2f}{own:7.2f}{own / loop:7.2f}{own_cpu / loop_cpu:11.2f}", flush=True
    )


def own_microseconds(folder: Path, count: int = 100_000) -> float:
    """Return the time that ``poqi.ask`` takes for each text, with a model that takes none."""
    import numpy as np

    from poqi import ask

    texts, began = [f"text {number}" for number in range(count)], process_time()
    ask([lambda batch: np.full((len(batch), 10), 0.1)], texts, cache=folder)
    return 1e6 * (process_time() - began) / count


def seconds_on_a_table(folder: Path, rows: int = 100_000) -> tuple[float, float]:
    """Return the time of pandas with a forest on a CSV file, and that of ``poqi.ask``."""
    import numpy as np
    import pandas
    from sklearn.ensemble import RandomForestClassifier

    from poqi import ask

    numbers = np.random.default_rng(0).random((rows, 20)).round(4)
    table = pandas.DataFrame(numbers).add_prefix("x")
    forest = RandomForestClassifier(50, random_state=0).fit(table[:2000], numbers[:2000, 0] > 0.5)
    table.to_csv(file := folder / "table.csv", index=False)
    began = process_time()
    forest.predict_proba(pandas.read_csv(file))
    middle = process_time()
    ask([forest], file, cache=folder)
    return middle - began, process_time() - middle


def write_photos(folder: Path, count: int) -> Path:
    """Write different parts of two photos, of ImageNet's usual size."""
    from PIL import Image
    from sklearn.datasets import load_sample_images

    folder.mkdir()
    photos = load_sample_images().images
    for number in range(count):
        top, left = divmod(number // 2, 140)
        part = photos[number % 2][top:, left:][:375, :500]
        Image.fromarray(part).save(folder / f"{number}.jpg", quality=90)
    return folder


def write_small_images(scratch: Path) -> tuple[Path, Path]:
    """Write different small parts of a photo, as one array and as PNG files."""
    import numpy as np
    from PIL import Image
    from sklearn.datasets import load_sample_image

    photo, side = load_sample_image("china.jpg"), SMALL_SIDE
    corners = map(partial(np.unravel_index, shape=(100, 600)), range(SMALL_COUNT))
    images = np.array([photo[300 + top :, left:][:side, :side] for top, left in corners])
    np.save(array := scratch / "small.npy", images)
    (folder := scratch / "small").mkdir()
    for number, pixels in enumerate(images):
        Image.fromarray(pixels).save(folder / f"{number}.png")
    return array, folder


def link_to(files: list[Path], folder: Path) -> Path:
    """Make a folder with links to some files."""
    folder.mkdir()
    for number, file in enumerate(files):
        (folder / f"{number}{file.suffix}").symlink_to(file.absolute())
    return folder


def main() -> None:
    """Print the table."""
    from poqi_ensembles.models.inputs.sources import read_input_set

    parts = ("instant", "real", "other")
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", nargs="?", type=Path)
    parser.add_argument("--samples", type=int, default=1000, help="the number of photos")
    parser.add_argument("--only", nargs="+", choices=parts, default=parts)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    with TemporaryDirectory() as name:
        scratch, cases = Path(name), []
        folder = arguments.folder or write_photos(scratch / "written", arguments.samples)
        files = [Path(str(cell)) for cell in read_input_set(folder).first(arguments.samples).cells]
        if "instant" in arguments.only:
            photos = link_to(files, scratch / "photos")
            array, small = write_small_images(scratch)
            cases += [
                Case("photos, 7 instant networks", photos, len(files), True),
                Case("small images, 7 instant networks", array, SMALL_COUNT, False),
                Case("small PNG files, 7 instant networks", small, SMALL_COUNT, False),
            ]
        if "real" in arguments.only:
            few = files[:REAL_COUNT]
            cases += [
                Case("photos, 3 ResNets", link_to(few, scratch / "few"), len(few), True, True)
            ]
        print(f"{f'{cores()} cores; wall seconds of':<48}   loop   poqi  ratio  cpu ratio")
        for case in cases:
            compare(case, arguments.rounds)
        if "other" in arguments.only:
            own = own_microseconds(scratch)
            print(f"a model that takes no time: {own:.0f} microseconds for each text")
            plain, asked = seconds_on_a_table(scratch)
            print(
                f"a forest on 100,000 rows of a CSV file: {asked:.1f} s, pandas alone {plain:.1f} s"
            )


if __name__ == "__main__":
    main()
