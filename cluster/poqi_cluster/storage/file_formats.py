"""Format numbers in ``cluster.toml`` and other files, by which old releases refuse new files."""

from collections.abc import Mapping

from poqi_core.version import why_unreadable

FORMAT = 1
"""Format number of ``cluster.toml``, ``node.toml``, ``clients.toml``, ``epochs.json`` and
certificates; see also :data:`FORMAT_OF_NUMBERS`.

A file without a number has format 1.  Later releases can add fields to a format.
"""

FORMAT_OF_NUMBERS = 2
"""The ``format`` value in ``cluster.toml`` if the models answer with numbers instead of classes.

The higher value makes PoQI 0.2.0 refuse the file.  That release would mistake the numbers for
classes.
"""


def check_format(document: Mapping[str, object], newest: int = FORMAT) -> None:
    """Refuse a file whose format number is larger than ``newest``.

    Raises:
        ValueError: the number is larger; the message names a release that can read the file.
    """
    reason = why_unreadable(document, newest)
    if reason is not None:
        raise ValueError(reason)
