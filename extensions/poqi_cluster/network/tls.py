"""TLS for nodes and clients: accepted versions and certificates, and certificate expiry."""

import re
import ssl
from datetime import UTC, datetime
from ipaddress import ip_address
from secrets import token_hex

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from poqi_cluster.config import TLS_FILE, ClusterDescription, NodeFolder
from poqi_cluster.errors import ClusterError

_VALID_FROM, _VALID_UNTIL = datetime(1970, 1, 1, tzinfo=UTC), datetime(9999, 12, 31, tzinfo=UTC)
"""Validity period of TLS certificates: practically forever.  Certificates are pinned in
``cluster.toml``, so an expiry date would protect nobody, and only lock out nodes with a wrong
clock."""

_LONGEST_NAME = 64

_HOST_NAME = re.compile(
    r"(?:(?!-)[\w-]{1,63}(?<!-)\.)*(?!\d+\.?$)(?!-)[\w-]{1,63}(?<!-)\.?", re.ASCII
)
"""Pattern of a host name in ASCII.  It excludes mistyped IPv4 addresses, such as 10.0.0.256."""


def new_certificate(name: str, host: str) -> tuple[str, str]:
    """Create a certificate for ``host``, and return it with its private key, both in PEM.

    Browsers and other programs accept the certificate if they are told to trust it.  The
    certificate is valid for no other host, and cannot be used to sign other certificates.

    Raises:
        ValueError: ``host`` is not a valid host name or address.
    """
    key = ec.generate_private_key(ec.SECP256R1())
    # OpenSSL finds certificates by their subject, so it must be unique.  The name alone is not
    # enough, as a new node can get the number of a node that has left.
    attributes = {NameOID.COMMON_NAME: name[:_LONGEST_NAME], NameOID.SERIAL_NUMBER: token_hex(8)}
    subject = x509.Name([x509.NameAttribute(*one) for one in attributes.items()])
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    uses = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(_VALID_FROM)
        .not_valid_after(_VALID_UNTIL)
        .add_extension(x509.SubjectAlternativeName(_names_of(host)), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage(uses), critical=False)
        .add_extension(identifier, critical=False)
        .sign(key, SHA256())
    )
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return certificate.public_bytes(Encoding.PEM).decode(), private.decode()


def _names_of(host: str) -> list[x509.GeneralName]:
    """Return the subject alternative names for the certificate of ``host``."""
    try:
        address = ip_address(host)
    except ValueError:
        try:
            name = host.encode("idna").decode()
        except ValueError:
            name = ""
        if not _HOST_NAME.fullmatch(name):
            raise ValueError(
                f"{host!r} is not a valid host name or IP address; write it without https:// and "
                "without a port"
            ) from None
        return [x509.DNSName(name)]
    local = [x509.DNSName("localhost")] if address.is_loopback else []
    return [x509.IPAddress(address), *local]


def tls_context(folder: NodeFolder, *, server: bool) -> ssl.SSLContext:
    """Return a node's TLS context, which trusts only the certificates of the cluster's members.

    Raises:
        ClusterError: the file with the node's own certificate is missing or damaged.
    """
    kind = ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT
    context = _with_certificates(folder.cluster, kind)
    file = folder.path / TLS_FILE
    try:
        context.load_cert_chain(file)
    except OSError as error:
        reason = "it is damaged" if isinstance(error, ssl.SSLError) else error.strerror
        raise ClusterError(f"{file} cannot be used: {reason}") from None
    return context


def _with_certificates(cluster: ClusterDescription, kind: int) -> ssl.SSLContext:
    context = ssl.SSLContext(kind)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.set_ecdh_curve("prime256v1")  # With several curves OpenSSL 3.0 is five times slower.
    context.check_hostname = False
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations(cadata="".join(member.certificate for member in cluster.members))
    return context


def client_context(cluster: ClusterDescription) -> ssl.SSLContext:
    """Return a client's TLS context, which trusts only the members' certificates."""
    return _with_certificates(cluster, ssl.PROTOCOL_TLS_CLIENT)
