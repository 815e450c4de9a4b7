"""A single node: its state, its outputs, and the messages it ignores, counts or keeps."""
