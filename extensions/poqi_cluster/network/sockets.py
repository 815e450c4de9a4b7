"""The address and port where a node listens, and advice if the port is in use.

By default, a node listens at its advertised address in ``cluster.toml``.  Behind NAT, in a
container, or with port forwarding, the local address differs, and ``listen`` in ``node.toml`` sets
it.
"""

import errno
import re
import resource
import socket
from contextlib import ExitStack, suppress
from ipaddress import ip_address

from poqi_cluster.config import NodeFolder, host_and_port
from poqi_cluster.errors import ClusterError

_IPV6 = socket.AF_INET6

_SETTING = re.compile(r"(\[[^]]*\]|[^:]*)(?::(\d{1,9}))?|(.*:.*:.*)")
"""Pattern of the setting ``listen``: a host and a port, or an IPv6 address without brackets."""

_LOCAL = "localhost"

CLOSING = 2.0
"""Seconds that requests in progress get when the port for clients is closed.  aiohttp waits up to
twice as long, and then closes their connections."""


def listen_setting(text: str) -> tuple[str, int | None]:
    """Parse ``host``, ``host:port`` or ``:port`` into ``(host, port)``.

    A missing host is "", meaning all local addresses.  A missing port is None, meaning the port in
    ``cluster.toml``.

    Raises:
        ClusterError: the port is not a number from 1 to 65,535.
    """
    found = _SETTING.fullmatch(text)
    host, port, ipv6 = found.groups() if found else ("", "0", None)
    if port is not None and not 0 < int(port) < 1 << 16:
        raise ClusterError(f"cannot listen at {text!r}; write host, host:port or :port")
    return ipv6 or host.strip("[]"), None if port is None else int(port)


def listen_for_nodes(folder: NodeFolder) -> list[socket.socket]:
    """Open the port at which a node listens for other nodes.

    Raises:
        ClusterError: the port cannot be opened.
    """
    return _listen(folder.listen, *host_and_port(folder.member.address))


def listen_for_clients(folder: NodeFolder) -> list[socket.socket]:
    """Open the port at which a node listens for clients.

    The setting ``listen_http`` gives the port.  Without that setting, the node uses the port in
    ``listen`` plus 1.  If ``listen`` names no port either, the node uses its client port in
    ``cluster.toml``.

    Raises:
        ClusterError: the port cannot be opened.
    """
    setting = folder.listen_http
    if folder.listen and not setting:
        host, port = listen_setting(folder.listen)
        setting = f"[{host}]" if port is None else f"[{host}]:{port + 1}"
    return _listen(setting, *host_and_port(folder.member.http))


def _listen(setting: str, host: str, port: int) -> list[socket.socket]:
    """Open listening sockets at the address in ``setting``.

    If ``setting`` is empty, the node's advertised ``host`` and ``port`` are used.

    Raises:
        ClusterError: the port cannot be opened.
    """
    if setting:
        host, other_port = listen_setting(setting)
        port = other_port or port
    try:
        if setting or _is_ip_or_localhost(host):
            return _open(host, port)
        for trial in _open(host, 0):  # This fails unless the name is one of this machine.
            trial.close()
        # Listen everywhere: the machine's own name may resolve to the loopback address 127.0.1.1.
        return _open("", port)
    except OSError as error:
        raise _cannot_listen(host, port, error) from None


def _is_ip_or_localhost(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return host == _LOCAL or host.endswith(f".{_LOCAL}")
    return True


def _open(host: str, port: int) -> list[socket.socket]:
    """Listen on ``port`` at every address of ``host``; "" or "*" means all local addresses.

    Raises:
        OSError: this machine has none of the addresses, or another program uses the port.
    """
    if host in ("", "*"):
        if socket.has_dualstack_ipv6():
            with suppress(
                OSError
            ):  # Some kernels support IPv6, but the machine has no such address.
                return [socket.create_server(("", port), family=_IPV6, dualstack_ipv6=True)]
        return [socket.create_server(("", port))]
    opened, lacking = list[socket.socket](), OSError(errno.EADDRNOTAVAIL, "")
    with ExitStack() as closing:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        for family, where in dict.fromkeys((family, place) for family, *_, place in found):
            try:
                opened.append(closing.enter_context(socket.create_server(where, family=family)))
            except OSError as error:
                # localhost can mean ::1 even on machines without IPv6.
                if error.errno not in (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT):
                    raise
                lacking = error
        if not opened:
            raise lacking
        closing.pop_all()
    return opened


def _cannot_listen(host: str, port: int, error: OSError) -> ClusterError:
    what_to_do = {
        errno.EADDRINUSE: "the port is in use; free it, or name another with --listen HOST:PORT",
        errno.EADDRNOTAVAIL: "this machine does not have that address; name one that it has with "
        "--listen HOST, as is needed behind NAT or in a container (0.0.0.0 is all of them)",
        errno.EACCES: "ports below 1024 need root; name a higher one with --listen HOST:PORT",
    }
    said = what_to_do.get(error.errno or 0, f"{error.strerror}; name an address with --listen")
    return ClusterError(f"cannot listen at {host or '*'}:{port}: {said}")


_MOST_OF_A_MAC = 10_240
"""Maximum number of open files that macOS allows a process, even if it reports a higher limit."""


def allow_connections() -> None:
    """Raise the open-file limit, so that unauthenticated connections cannot exhaust it."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    for soft in (most, _MOST_OF_A_MAC):
        with suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, most))
            return
