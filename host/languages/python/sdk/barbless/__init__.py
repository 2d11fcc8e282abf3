"""What Barbless offers to Python hooks, in addition to the protocol of addon-operator."""


class Error(Exception):
    """A call to the host failed."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{code}: {message}")
        self.code, self.message = code, message


class Forbidden(Error):
    """The grant or RBAC does not allow the request."""


class KindNotServed(Error):
    """The cluster does not serve the kind, for example because its CRD is not installed."""


class SettingsRejected(Exception):
    """Raised by `check` in hooks/check_settings.py, with the reason."""
