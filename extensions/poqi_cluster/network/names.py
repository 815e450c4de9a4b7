"""Look up host names, outside the time limits for connecting.

While the first name server is down, the resolver needs five seconds for each name.  It has its own
timeouts, and the time for connecting begins when it has answered.
"""

import asyncio
import socket
from collections.abc import Sequence
from concurrent.futures import Future
from threading import Thread

from aiohappyeyeballs import AddrInfoType

LONGEST_LOOKUP = 30.0
"""Most seconds that a look-up adds to the timeout of a request.  That is how long the resolver
takes by default to ask three name servers twice."""


async def addresses_of(host: str, port: int) -> Sequence[AddrInfoType]:
    """Return the addresses at which ``host`` may accept TCP connections.

    Each look-up has its own thread.  In the event loop's small pool, slow look-ups would wait for
    each other, and the process could not end before they have.

    Raises:
        OSError: the name cannot be resolved.
    """
    found = Future[Sequence[AddrInfoType]]()

    def look_up() -> None:
        if found.set_running_or_notify_cancel():
            try:
                found.set_result(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM))
            except Exception as error:
                found.set_exception(error)

    Thread(target=look_up, daemon=True).start()
    return await asyncio.wrap_future(found)
