"""All duties of the proof of termination, so that a test can show that it misses none."""

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.proofs.duty_formulas import duties_by_words


def all_duties() -> list[str]:
    """Return the words of every duty."""
    functions = duties.of_state, duties.of_move, duties.towards, duties.of_message
    more = duties.of_proof, duties.of_buffer, duties.of_turns
    return [words for function in (*functions, *more) for words in duties_by_words(function)]
