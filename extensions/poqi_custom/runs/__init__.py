"""A single run of a custom protocol, its replay, and the results that contain such runs."""
