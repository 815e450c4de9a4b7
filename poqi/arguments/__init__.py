"""The values in a request, whether a command or a function in Python has been given them."""
