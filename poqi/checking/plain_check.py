"""The former name of the default check's report, until its last users import the new one."""

from poqi.checking.default_report import DefaultReport as PlainReport

__all__ = ["PlainReport"]
