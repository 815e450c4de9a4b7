"""Options and output of ``poqi check`` and related commands; searches are in ``poqi_checker``."""
