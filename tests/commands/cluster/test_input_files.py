"""Files with pictures, texts or JSON become inputs for models, or are refused with a reason."""

import re
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from poqi.client import load_inputs
from poqi.main import main
from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import as_sent, inputs_of, request_of
from poqi_ensembles.models.images.pictures import with_pixels
from tests.extensions.cluster.helpers.cluster_folders import create_cluster

GREY = Image.fromarray(np.arange(0, 240, 5, dtype=np.uint8).reshape(6, 8))
COLOURED = Image.merge("RGB", (GREY, GREY.transpose(Image.Transpose.ROTATE_180), GREY))


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Create a cluster that never runs, as files are refused before any node is asked."""
    return create_cluster(tmp_path_factory.mktemp("unasked") / "lab", "--nodes", 1)


def saved(image: Image.Image, name: str, folder: Path, **options: object) -> Path:
    image.save(folder / name, **options)
    return folder / name


@pytest.mark.parametrize(
    "image",
    [
        GREY,
        COLOURED,
        COLOURED.convert("RGBA"),
        GREY.convert("LA"),
        Image.fromarray(np.asarray(GREY).astype(np.uint16) * 257),
    ],
    ids=lambda image: image.mode,
)
def test_certificates_stay_valid_as_the_numbers_of_these_pictures_stay_the_same(
    image: Image.Image, tmp_path: Path
) -> None:
    pixels = load_inputs(saved(image, "x.png", tmp_path))
    assert pixels.dtype == np.asarray(image).dtype
    assert (pixels == np.asarray(image)[None]).all()


def with_palette(image: Image.Image) -> Image.Image:
    """Give each pixel an entry of its own; some releases of Pillow's ``quantize`` merge colours."""
    indexed = Image.frombytes("P", image.size, bytes(range(image.width * image.height)))
    indexed.putpalette(image.tobytes())
    return indexed


@pytest.mark.parametrize(
    ("image", "name"),
    [
        (with_palette(COLOURED), "palette.png"),
        (with_palette(COLOURED), "x.gif"),
        (COLOURED.convert("CMYK"), "cmyk.tif"),
        (COLOURED.convert("YCbCr"), "video.tif"),
    ],
)
def test_other_ways_to_save_colours_give_the_same_colours(
    image: Image.Image, name: str, tmp_path: Path
) -> None:
    pixels = load_inputs(saved(image, name, tmp_path))
    assert pixels.shape == (1, 6, 8, 3)
    assert np.abs(pixels[0].astype(int) - np.asarray(COLOURED)).max() < 5


def test_black_and_white_is_0_and_255(tmp_path: Path) -> None:
    pixels = load_inputs(saved(GREY.convert("1"), "fax.png", tmp_path))
    assert (pixels.dtype, set(pixels.ravel().tolist())) == (np.uint8, {0, 255})


def test_a_photo_is_turned_as_its_camera_says(tmp_path: Path) -> None:
    turned = Image.Exif()
    turned[274] = 6
    lying = COLOURED.transpose(Image.Transpose.ROTATE_90)
    pixels = load_inputs(saved(lying, "photo.png", tmp_path, exif=turned))
    assert (pixels[0] == np.asarray(COLOURED)).all()


def test_pictures_that_a_program_has_opened_are_read_in_the_same_way() -> None:
    palette = COLOURED.quantize(256)
    for inputs in (palette, [palette], (palette,)):
        pixels = inputs_of(with_pixels(inputs))
        assert (pixels == np.asarray(palette.convert("RGB"))[None]).all()
    with pytest.raises(ValueError, match="different shapes; send a request for each"):
        inputs_of(with_pixels([COLOURED, COLOURED.resize((9, 9))]))


def test_a_picture_of_16_bits_is_the_same_with_each_release_of_pillow(tmp_path: Path) -> None:
    """Pillow 10.2 loads 16-bit pictures as 32-bit numbers, and later releases do not.

    Certificates that were made with Pillow 10.2 must stay valid.
    """
    deep = np.asarray(GREY).astype(np.uint16) * 257
    pixels = load_inputs(saved(Image.fromarray(deep), "x.png", tmp_path))
    before = Image.fromarray(deep.astype(np.int32))
    before.format = "PNG"
    assert request_of(with_pixels([before])) == request_of(pixels)
    known = [request_of(one) for one in as_sent(pixels)]
    assert request_of(deep.astype(np.int32)[None]) in known
    assert request_of(deep.astype(">u2")[None]) in known


@pytest.mark.parametrize(
    ("name", "text", "inputs"),
    [
        ("x.txt", "so good\nso bad\n", ["so good", "so bad"]),
        ("windows.TXT", "\ufeffso good \r\nso bad\r\n \r\n", ["so good", "so bad"]),
        ("x.jsonl", '{"age": 30, "job": "baker"}\n', [{"job": "baker", "age": 30.0}]),
        ("body.json", '{"inputs": ["so good"]}', ["so good"]),
        ("list.json", "[[1, 2], [3, 4]]", [[1, 2], [3, 4]]),
        ("record.json", '{"age": 30}', [{"age": 30}]),
    ],
)
def test_texts_and_records_are_what_a_program_would_ask_about(
    name: str, text: str, inputs: object, tmp_path: Path
) -> None:
    (tmp_path / name).write_text(text, encoding="utf-8", newline="")
    assert request_of(load_inputs(tmp_path / name)) == request_of(inputs)


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
def test_a_text_in_utf_16_is_refused(encoding: str, tmp_path: Path) -> None:
    (tmp_path / "x.txt").write_text("so good", encoding=encoding)
    with pytest.raises(ClusterError, match=r"x.txt is not UTF-8 text.*; save it as UTF-8$"):
        load_inputs(tmp_path / "x.txt")


def transparent(folder: Path) -> Path:
    image = COLOURED.convert("RGBA")
    image.putalpha(GREY)
    return saved(image, "logo.png", folder)


def transparent_in_its_palette(folder: Path) -> Path:
    return saved(COLOURED.quantize(16), "logo.gif", folder, transparency=3)


def moving(folder: Path) -> Path:
    return saved(GREY, "film.gif", folder, save_all=True, append_images=[COLOURED])


def of_many_megapixels(folder: Path) -> Path:
    (folder / "map.pgm").write_bytes(b"P5 20000 20000 255\n")
    return folder / "map.pgm"


def of_a_good_camera(folder: Path) -> Path:
    (folder / "photo.ppm").write_bytes(b"P6 6000 4000 255\n")
    return folder / "photo.ppm"


def table(folder: Path) -> Path:
    (folder / "x.csv").write_text("age,job\n30,baker\n", encoding="utf-8")
    return folder / "x.csv"


def a_list_over_several_lines(folder: Path) -> Path:
    (folder / "x.jsonl").write_text('[\n  "so good",\n  "so bad"\n]\n', encoding="utf-8")
    return folder / "x.jsonl"


def in_an_unknown_encoding(folder: Path) -> Path:
    (folder / "x.txt").write_text("schön", encoding="latin-1")
    return folder / "x.txt"


def empty(folder: Path) -> Path:
    (folder / "x.npy").touch()
    return folder / "x.npy"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (transparent, "save it with the background that you mean"),
        (transparent_in_its_palette, "save it with the background that you mean"),
        (moving, "several images; save the one that you mean"),
        (of_many_megapixels, "too large; .* make it smaller"),
        (of_a_good_camera, "too large; .* make it smaller"),
        (table, "neither an image .* nor a .npy, .txt, .json, .jsonl, .ndjson file"),
        (a_list_over_several_lines, "line 1 is not valid JSON.* belongs in a .json file"),
        (in_an_unknown_encoding, "; save it as UTF-8"),
        (empty, "x.npy"),
        (lambda folder: empty(folder).rename(folder / "x.txt"), "it is empty"),
    ],
)
def test_what_is_not_seen_in_one_way_is_refused(make, reason, lab, tmp_path, capsys):
    assert main(["cluster", "classify", str(lab), str(make(tmp_path)), "--wait", "0.1"]) == 2
    assert re.search(reason, capsys.readouterr().err)
