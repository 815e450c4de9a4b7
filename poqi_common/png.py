"""Convert SVG drawings to PNG: resolution and fonts."""

import re
from zlib import crc32

from poqi_common.errors import CommandError
from poqi_common.output import MARK

_LARGER = 2
"""Zoom factor from the SVG drawing to the PNG."""

_FONTS = ("Arial", "DejaVu Sans", "Liberation Sans", "Noto Sans", "Helvetica")
"""Fonts for the text in a PNG, in order of preference."""

_WORD = '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"><text y="9" {}>A</text></svg>'
"""SVG template with the single letter "A", for testing whether a font is installed."""


def png(svg: str) -> bytes:
    """Render an SVG drawing as PNG, in the light colour scheme.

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
    # The package that draws the PNG supports neither CSS variables nor colour schemes.
    colours = dict(re.findall(r"(--\w+): (#\w+)", svg.partition("@media")[0]))
    light = re.sub(r"@media[^{]*\{.*?\}\s*\}", "", svg, count=1, flags=re.S)
    light = re.sub(r"var\((--\w+)\)", lambda found: colours[found[1]], light)
    picture = bytes(svg_to_bytes(light, zoom=_LARGER, sans_serif_family=font))
    # Insert a text chunk that marks the file as PoQI's, so that a later run may overwrite it.
    mark = f"tEXtSoftware\0{MARK}".encode()
    length, check = len(mark) - 4, crc32(mark)
    return picture[:33] + length.to_bytes(4) + mark + check.to_bytes(4) + picture[33:]
