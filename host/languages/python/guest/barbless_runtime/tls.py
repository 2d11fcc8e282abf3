"""Takes the place of `ssl`, so that HTTP clients can be imported. The host makes the connections, and verifies them."""

import enum
from typing import Any, NoReturn

# urllib3 warns about any other name.
OPENSSL_VERSION, OPENSSL_VERSION_INFO, OPENSSL_VERSION_NUMBER = (
    "OpenSSL 3 (none; TLS is in the host)",
    (3, 0, 0),
    3 << 28,
)
CERT_NONE, CERT_OPTIONAL, CERT_REQUIRED = range(3)
PROTOCOL_TLS = PROTOCOL_SSLv23 = 2
PROTOCOL_TLSv1_2, PROTOCOL_TLS_CLIENT = 5, 16
OP_NO_COMPRESSION = OP_NO_SSLv2 = OP_NO_SSLv3 = OP_NO_TICKET = OP_NO_TLSv1 = OP_NO_TLSv1_1 = 0
VERIFY_X509_PARTIAL_CHAIN = VERIFY_X509_STRICT = 0
HAS_SNI = HAS_NEVER_CHECK_COMMON_NAME = True
TLSVersion = enum.Enum("TLSVersion", "MINIMUM_SUPPORTED TLSv1 TLSv1_1 TLSv1_2 TLSv1_3 MAXIMUM_SUPPORTED")
Purpose = enum.Enum("Purpose", "SERVER_AUTH CLIENT_AUTH")
VerifyMode = int


class SSLError(OSError):
    pass


class SSLCertVerificationError(SSLError, ValueError):
    pass


class SSLWantReadError(SSLError):
    pass


class SSLWantWriteError(SSLError):
    pass


class SSLEOFError(SSLError):
    pass


class SSLSyscallError(SSLError):
    pass


CertificateError = SSLCertVerificationError


class SSLSocket:
    pass


class SSLObject:
    pass


class SSLContext:
    check_hostname, verify_mode, verify_flags, options, post_handshake_auth = True, CERT_REQUIRED, 0, 0, None

    def __init__(self, *_: Any, **__: Any) -> None:
        pass

    def load_default_certs(self, *_: Any, **__: Any) -> None:
        """The host decides which authorities, ciphers and protocols it accepts."""

    load_verify_locations = set_alpn_protocols = set_ciphers = set_default_verify_paths = load_default_certs

    def load_cert_chain(self, *_: Any, **__: Any) -> NoReturn:
        raise SSLError("a hook cannot use a client certificate")

    def wrap_socket(self, *_: Any, **__: Any) -> NoReturn:
        raise SSLError("a hook has no sockets; use urllib or requests")

    wrap_bio = wrap_socket


create_default_context = _create_default_https_context = _create_unverified_context = SSLContext
