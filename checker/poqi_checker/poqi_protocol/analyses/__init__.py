"""Questions beside those of ``poqi check``: a sample's worst case, and a membership change."""
