"""What PoQI adds to the time of real models, beside a simple loop over the same inputs.

    python benchmarks/ask.py [FOLDER_OF_PICTURES] [--samples K]

The script needs the extra ``hf``.  By default it cuts pictures from scikit-learn's two photos.
Both sides are whole processes, which import the libraries and load each model.
"""

import argparse
import os
import resource
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from time import process_time

MODELS = ("timm/resnet18.a1_in1k", "timm/resnet50.a1_in1k", "microsoft/resnet-50")

LOOP = """
import sys
from PIL import Image
from transformers import pipeline

files = sys.stdin.read().splitlines()
for name in sys.argv[1:]:
    classify = pipeline("image-classification", name)
    for first in range(0, len(files), 8):
        classify([Image.open(file) for file in files[first : first + 8]], batch_size=8)
"""


def processor_seconds(arguments: list[str], text: str = "") -> float:
    """Run Python with one thread, and return the processor time that it takes."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    ran = subprocess.run(
        [sys.executable, *arguments],
        input=text,
        text=True,
        capture_output=True,
        env={**os.environ, "OMP_NUM_THREADS": "1"},
    )
    if ran.returncode:
        sys.exit(ran.stderr)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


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


def write_pictures(folder: Path, count: int) -> None:
    """Write ``count`` different parts of two photos."""
    from PIL import Image
    from sklearn.datasets import load_sample_images

    photos = load_sample_images().images
    for number in range(count):
        part = photos[number % 2][number // 200 :, number % 200 :]
        Image.fromarray(part).save(folder / f"{number}.jpg")


def main() -> None:
    """Print the table."""
    from poqi_ensembles.models.inputs.sources import read_input_set

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", nargs="?", type=Path)
    parser.add_argument("--samples", type=int, default=200)
    arguments = parser.parse_args()
    with TemporaryDirectory() as scratch:
        folder = arguments.folder or Path(scratch)
        if arguments.folder is None:
            write_pictures(folder, arguments.samples)
        files = read_input_set(folder).first(arguments.samples).cells
        command = ["-m", "poqi", "evaluate", "--inputs", str(folder), "--samples", str(len(files))]
        command += [f"--cache={scratch}/outputs", *(f"--model=hf:{name}" for name in MODELS)]
        processor_seconds(["-c", LOOP, *MODELS])  # The downloads are not measured.
        loop = processor_seconds(["-c", LOOP, *MODELS], "\n".join(map(str, files)))
        first, again = processor_seconds(command), processor_seconds(command)
        own = own_microseconds(Path(scratch))
        plain, asked = seconds_on_a_table(Path(scratch))
    print(f"{len(MODELS)} models, {len(files)} images       cpu  ratio")
    for title, seconds in (
        ("simple loop", loop),
        ("poqi evaluate", first),
        ("again, from the cache", again),
    ):
        print(f"{title:<22}{seconds:8.1f}  {seconds / loop:5.2f}")
    print(f"a model that takes no time: {own:.0f} microseconds for each text")
    print(f"a forest on 100,000 rows of a CSV file: {asked:.1f} s, with pandas alone {plain:.1f} s")


if __name__ == "__main__":
    main()
