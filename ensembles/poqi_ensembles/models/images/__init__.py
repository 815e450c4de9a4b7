"""Read images, and prepare them for networks."""
