"""The stored answers and the true labels, in the form in which a vote reads them."""
