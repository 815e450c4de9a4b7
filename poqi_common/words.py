"""Numbers and names as they stand in sentences and tables."""


def percent(share: float, decimals: int = 1) -> str:
    """Format a share without a unit.  Every share is rounded down, as a guarantee must be.

    So 100.0 means all, and 0.0 means none: a share in between is at least ``<0.1``.
    """
    if share != share:
        return "–"
    unit = 10**decimals
    steps = min(int(100 * unit * share + 1e-9), 100 * unit - (1 if share < 1 else 0))
    if share > 0 and not steps:
        return f"<{1 / unit:.{decimals}f}"
    return f"{steps / unit:.{decimals}f}"
