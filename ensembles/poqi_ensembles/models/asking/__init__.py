"""Ask one model about all inputs, in batches or with a request for each."""
