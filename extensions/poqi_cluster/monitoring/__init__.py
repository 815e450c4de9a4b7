"""What a node reports about itself: its status, metrics and log lines."""
