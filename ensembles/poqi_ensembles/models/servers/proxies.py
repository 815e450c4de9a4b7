"""Which proxy, if any, the environment wants for an address."""

import re
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from socket import inet_aton
from typing import NamedTuple
from urllib import request
from urllib.parse import unquote

import httpx2


class Proxy(NamedTuple):
    """A proxy, and the ``variable`` that names it.

    Attributes:
        address: the scheme, host and port, which may be shown.
        login: the user and the password; None if there is none.
    """

    variable: str
    address: str
    login: tuple[str, str] | None

    def __str__(self) -> str:
        return f"the proxy {self.address} of {self.variable}"


def proxy_for(url: httpx2.URL) -> Proxy | None:
    """Return the proxy for an address; None if it is asked directly."""
    host = url.host.rstrip(".")
    number = _number_of(host)
    is_here = number is not None and (number.is_loopback or number.is_unspecified)
    if is_here or host.rpartition(".")[2] == "localhost":
        return None
    given = request.getproxies()
    kind = url.scheme if url.scheme in given else "all"
    place = f"{host}:{url.port or (443 if url.scheme == 'https' else 80)}"
    names = re.split(r"[,\s]+", given.get("no", "").lower())
    if kind not in given or any(_covers(name, place, number) for name in names):
        return None
    if request.proxy_bypass(host):  # macOS and Windows have their own list.
        return None
    # People write any character into a password, where a parser of addresses would stop.
    scheme, login, rest = re.findall(r"(?s)^(\w+://)?(?:(.*)@)?([^/?#]*)", given[kind].strip())[0]
    user, _, password = map(unquote, login.partition(":"))
    address = f"{scheme or 'http://'}{rest}"
    return Proxy(f"{kind}_proxy", address, (user, password) if login else None)


def _number_of(host: str) -> IPv4Address | IPv6Address | None:
    with suppress(ValueError, OSError):  # The system also reads 127.1 as an address.
        return ip_address(host if ":" in host else inet_aton(host))
    return None


def _covers(name: str, place: str, number: IPv4Address | IPv6Address | None) -> bool:
    """Return whether an entry of ``no_proxy`` means the host and port of ``place``."""
    name = re.sub(r"^\w+://|[][]|[./]$", "", name)
    with suppress(ValueError):
        if number is not None and number in ip_network(name, strict=False):
            return True
    name = name.lstrip("*.") if name.strip("*") else name
    forms = (f".{place}", f".{place.rpartition(':')[0]}")
    return name == "*" or any(form.endswith(f".{name}") for form in forms)
