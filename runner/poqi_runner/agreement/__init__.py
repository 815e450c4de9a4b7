"""``poqi.agree`` for each kind of answers: from what was read to a result that can be saved."""
