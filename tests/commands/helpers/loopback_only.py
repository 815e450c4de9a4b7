"""Note each address that this process uses, and refuse all but loopback before a packet leaves.

A test copies this file as ``sitecustomize.py``, so that each Python that it starts runs it first.
"""

import os
import sys

LOOPBACK = "127.0.0.1", "::1", "localhost"

_WITH_SOCKET = "socket.bind", "socket.connect", "socket.sendto", "socket.sendmsg"
_WITH_NAME = "socket.getaddrinfo", "socket.gethostbyname", "socket.gethostbyaddr"


def _watch(event: str, arguments: tuple) -> None:
    if event in _WITH_NAME:
        host = arguments[0]
    elif event == "socket.getnameinfo":
        host = arguments[0][0]
    elif event in _WITH_SOCKET and isinstance(arguments[1], tuple):  # Others are files.
        host = arguments[1][0]
    else:
        return
    with open(os.environ["ADDRESSES"], "a", encoding="utf-8") as log:  # noqa: PTH123
        log.write(f"{os.getpid()} {event} {host}\n")
    if host not in LOOPBACK:
        raise PermissionError(f"a test may not address {host!r}")


if __name__ == "sitecustomize":
    sys.addaudithook(_watch)
