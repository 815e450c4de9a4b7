"""Turn the bytes of a user's file into text: UTF-8, with or without its mark."""

UTF_8 = "utf-8"

START = 200
"""Number of characters at the start of a text that :func:`check_start` looks at."""


def check_start(text: str) -> None:
    """Refuse a text whose start shows that it was decoded wrongly, though no byte was invalid.

    Raises:
        UnicodeError: it has zeros, as UTF-16 has if it is read as single bytes, or still its mark.
    """
    if text.count("\0", 0, START) > 1:  # A single one can be a stray character.
        raise UnicodeError("it has zero bytes, as UTF-16 has")
    if text.startswith(("\ufeff", "\ufffe")):
        raise UnicodeError("it starts with a stray byte order mark")


class NotUtf8Error(ValueError):
    """Error for bytes that are not UTF-8 text; the message says so, and what to do."""


def decode_utf8(data: bytes) -> str:
    """Return the text of a whole file.

    Raises:
        NotUtf8Error: the bytes have another encoding, or are not text.
    """
    try:
        text = data.decode("utf-8-sig")
        check_start(text)
    except UnicodeError:
        raise NotUtf8Error("it is not UTF-8 text; save it as UTF-8") from None
    return text
