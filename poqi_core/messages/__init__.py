"""Messages between nodes: types, fields, size limits, and validity of evidence."""
