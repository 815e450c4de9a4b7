"""What a vote found beside its answers, such as blocs and suspects, and how it is printed."""
