"""Replaces the parts of the standard library that need OpenSSL, sockets or a process."""

import os
import sys
import time
from typing import Any

from . import importer, tls


def _pbkdf2_hmac(hash_name: str, password: bytes, salt: bytes, iterations: int, dklen: int | None = None) -> bytes:
    """PBKDF2, from https://www.rfc-editor.org/rfc/rfc8018#section-5.2."""
    import hashlib

    if iterations < 1 or (dklen is not None and dklen < 1):
        raise ValueError("the iteration count and the key length must be greater than 0")
    empty = hashlib.new(hash_name)
    secret = hashlib.new(hash_name, password).digest() if len(password) > empty.block_size else bytes(password)
    padded = secret.ljust(empty.block_size, b"\0")
    # The two hashes of HMAC, after their first block.
    inner, outer = (hashlib.new(hash_name, bytes(byte ^ pad for byte in padded)) for pad in (0x36, 0x5C))
    key, length = b"", dklen or empty.digest_size
    while len(key) < length:
        message, block = bytes(salt) + (len(key) // empty.digest_size + 1).to_bytes(4), 0
        for _ in range(iterations):
            first, second = inner.copy(), outer.copy()
            first.update(message)
            second.update(first.digest())
            message = second.digest()
            block ^= int.from_bytes(message)
        key += block.to_bytes(empty.digest_size)
    return key[:length]


def _adapt_asyncio(asyncio: Any) -> None:
    class Sleep:
        def select(self, timeout: float | None) -> list[object]:
            if timeout is None:
                raise RuntimeError("all tasks are waiting, and nothing in the sandbox can wake them")
            if timeout > 0:
                time.sleep(timeout)
            return []

    class EventLoop(asyncio.BaseEventLoop):
        """Has tasks and timers, but no sockets. Work for a thread runs at once."""

        _selector = Sleep()

        def _process_events(self, events: list[object]) -> None:
            pass

        def _write_to_self(self) -> None:
            pass

        def run_in_executor(self, executor: object, function: Any, *arguments: Any) -> Any:
            future = self.create_future()
            try:
                future.set_result(function(*arguments))
            except Exception as error:
                future.set_exception(error)
            return future

    asyncio.SelectorEventLoop = asyncio.EventLoop = EventLoop
    asyncio.unix_events._UnixDefaultEventLoopPolicy._loop_factory = EventLoop


def install() -> None:
    sys.modules["ssl"] = tls
    # Ending the component would discard the output files.
    vars(os)["_exit"] = sys.exit
    importer.adapters["asyncio"] = _adapt_asyncio
    importer.adapters["hashlib"] = lambda hashlib: vars(hashlib).setdefault("pbkdf2_hmac", _pbkdf2_hmac)
    if "hashlib" in sys.modules:
        importer.adapters["hashlib"](sys.modules["hashlib"])
