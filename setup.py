"""Build the package description from the README, with absolute links.

Relative links and pictures are resolved against the ``Repository`` URL in ``pyproject.toml``, or
become plain text if there is none.  All other metadata is in ``pyproject.toml``.
"""

import re
import tomllib
from pathlib import Path

from setuptools import setup

ROOT = Path(__file__).parent


def described(readme: str, repository: str | None) -> str:
    """Return ``readme`` with relative links and pictures resolved against ``repository``.

    If ``repository`` is None, they become plain text.
    """

    def link(match: re.Match[str]) -> str:
        text, target = match.groups()
        if repository is None:
            return text
        return f"[{text}]({repository}{'' if target[0] == '#' else '/blob/HEAD/'}{target})"

    def picture(match: re.Match[str]) -> str:
        source, between, text = match.groups()
        if repository is None:
            return f"*{text}*"
        return f'<img src="{repository}/raw/HEAD/{source}"{between}alt="{text}">'

    readme = re.sub(r"\[([^\]]+)\]\((?!https:)([^)\s]+)\)", link, readme)
    return re.sub(r'<img src="([^"]+)"([^>]*)alt="([^"]*)">', picture, readme)


if __name__ == "__main__":
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    setup(
        long_description=described(
            (ROOT / "README.md").read_text(encoding="utf-8"),
            project.get("urls", {}).get("Repository"),
        ),
        long_description_content_type="text/markdown",
    )
