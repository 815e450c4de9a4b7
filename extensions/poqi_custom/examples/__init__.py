"""Well-known protocols to check or copy, with mistakes that can be switched on."""
