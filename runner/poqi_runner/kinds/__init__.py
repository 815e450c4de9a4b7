"""The kinds of answers: votes, scores, texts, tags, masks and boxes, as the input of a vote."""
