"""Input files and computations of ``poqi evaluate``, ``certify`` and ``robustness``."""
