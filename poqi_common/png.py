"""Convert SVG drawings to PNG: resolution and fonts."""

from zlib import crc32

from poqi_common.errors import CommandError
from poqi_common.file_kinds import MARK, FileKind, title_chunk

_LARGER = 2
"""Zoom factor from the SVG drawing to the PNG."""

_FONTS = ("Arial", "Helvetica", "Liberation Sans", "DejaVu Sans", "Noto Sans")
"""Fonts for the text in a drawing, in order of preference."""

FONT_FAMILY = ", ".join([*_FONTS, "sans-serif"])
"""The ``font-family`` of a saved SVG file.  Some programs draw no text for ``sans-serif`` alone."""

_WORD = '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"><text y="9" {}>A</text></svg>'
"""SVG template with the single letter "A", for testing whether a font is installed."""


def png(svg: str, kind: FileKind = FileKind.DRAWING_OF_A_RUN) -> bytes:
    """Render an SVG drawing of this ``kind`` as PNG.

    Raises:
        ModuleNotFoundError: the package ``resvg_py`` is not installed.
        CommandError: none of the fonts in ``_FONTS`` is installed.
    """
    from resvg_py import svg_to_bytes

    blank = svg_to_bytes(_WORD.format('font-family="none"'))
    fonts = (one for one in _FONTS if svg_to_bytes(_WORD.format(f'font-family="{one}"')) != blank)
    font = next(fonts, None)
    if font is None:
        raise CommandError(f"a PNG needs one of the fonts {', '.join(_FONTS)}; or write --svg")
    picture = bytes(svg_to_bytes(svg, zoom=_LARGER, sans_serif_family=font))
    # Insert text chunks that mark the file as PoQI's, so that a later run may overwrite it.
    marks = f"tEXtSoftware\0{MARK}".encode(), title_chunk(kind)
    chunks = ((len(mark) - 4).to_bytes(4) + mark + crc32(mark).to_bytes(4) for mark in marks)
    return picture[:33] + b"".join(chunks) + picture[33:]
