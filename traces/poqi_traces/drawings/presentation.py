"""Turn the style sheets into presentation attributes, for an SVG file that is saved.

Outside a browser, few programs know CSS variables, and office programs apply only some selectors.
All of them know attributes such as ``fill``.  This module reads only the CSS that the sheets in
this folder use: rules of tags, classes and ids, with at most one ancestor.
"""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

_TAG = re.compile(r"<(/?)(\w+)([^<>]*?)(/?)>")
_RULE = re.compile(r"([^{}]+)\{([^{}]*)\}")
_DARK_COLOURS = re.compile(r"@media[^{]*\{.*?\}\s*\}", re.S)
_ONLY_IN_BROWSERS = "pointer-events", "font-family"

_Names = frozenset[str]
"""The tag, classes and id of an element as in a selector: ``text``, ``.note``, ``#tip``."""


class _Rule(NamedTuple):
    """A selector with its declarations; ``ancestor`` is empty if any will do."""

    ancestor: _Names
    element: _Names
    declarations: dict[str, str]

    @property
    def specificity(self) -> tuple[int, int, int]:
        names = "".join([*self.ancestor, *self.element])
        return names.count("#"), names.count("."), len(self.ancestor) + len(self.element)

    def selects(self, element: _Names, ancestors: Sequence[_Names]) -> bool:
        if not self.element <= element:
            return False
        return not self.ancestor or any(self.ancestor <= one for one in ancestors)


def with_attributes(shapes: str, style_sheet: str) -> str:
    """Give each element of ``shapes`` the attributes that ``style_sheet`` has for a light page."""
    rules = sorted(_rules(style_sheet), key=lambda rule: rule.specificity)
    ancestors: list[_Names] = []

    def styled(tag: re.Match[str]) -> str:
        is_end, name, attributes, is_empty = tag.groups()
        if is_end:
            ancestors.pop()
            return tag[0]
        element = _names_of(name, attributes)
        declarations: dict[str, str] = {}
        for rule in rules:
            if rule.selects(element, ancestors):
                declarations |= rule.declarations
        if not is_empty:
            ancestors.append(element)
        added = "".join(f' {key}="{value}"' for key, value in declarations.items())
        return f"<{name}{attributes}{added}{is_empty}>"

    return _TAG.sub(styled, shapes)


def _names_of(tag: str, attributes: str) -> _Names:
    values = dict(re.findall(r'([\w-]+)="([^"]*)"', attributes))
    classes = [f".{name}" for name in values.get("class", "").split()]
    return frozenset([tag, *classes, f"#{values.get('id', '')}"])


def _rules(style_sheet: str) -> Iterator[_Rule]:
    light = _DARK_COLOURS.sub("", style_sheet)
    colours = dict(re.findall(r"(--\w+): (#\w+)", light))
    light = re.sub(r"var\((--\w+)\)", lambda variable: colours[variable[1]], light)
    for selectors, block in _RULE.findall(light):
        declarations = {
            key: value.strip().removesuffix("px")
            for key, value in re.findall(r"([\w-]+): ([^;]+);", block)
            if key not in _ONLY_IN_BROWSERS
        }
        for selector in selectors.split(","):
            parts = [frozenset(re.findall(r"[.#:]?[\w-]+", part)) for part in selector.split()]
            ancestor = parts[0] if len(parts) > 1 else frozenset()
            yield _Rule(ancestor, parts[-1], declarations)
