"""A file system in memory, behind `open` and the functions of `os`. The sandbox has no files of its own."""

import builtins
import errno
import gc
import io
import os
import stat
import tokenize
import zlib
from collections.abc import Callable
from typing import Any


class File:
    __slots__ = ("content", "is_compressed")

    def __init__(self, content: bytes = b"", is_compressed: bool = False) -> None:
        self.content: bytes | bytearray = content
        self.is_compressed = is_compressed

    def read(self) -> bytes | bytearray:
        return zlib.decompress(self.content) if self.is_compressed else self.content


Folder = dict[str, Any]

_root: Folder = {}
_working_folder = "/"
_descriptors: dict[int, _OpenFile] = {}
# Lower numbers are those of WASI.
_FIRST_DESCRIPTOR = 100
_STREAMS = {"/dev/stdout": 1, "/dev/stderr": 2}
real_open = io.open


def _error(number: int, path: Any) -> OSError:
    return OSError(number, os.strerror(number), path)


def absolute(path: Any) -> str:
    return os.path.normpath(os.path.join(_working_folder, os.fsdecode(path)))


def lookup(path: Any) -> File | Folder | None:
    node: Any = _root if os.fspath(path) else None
    for part in filter(None, absolute(path).split("/")):
        node = node.get(part) if isinstance(node, dict) else None
    return node  # type: ignore[no-any-return]


def _existing(path: Any) -> File | Folder:
    node = lookup(path)
    if node is None:
        raise _error(errno.ENOENT, path)
    return node


def _folder(path: Any) -> Folder:
    node = _existing(path)
    if isinstance(node, File):
        raise _error(errno.ENOTDIR, path)
    return node


def _file(path: Any) -> File:
    node = _existing(path)
    if not isinstance(node, File):
        raise _error(errno.EISDIR, path)
    return node


def _place(path: Any) -> tuple[Folder, str]:
    parent, name = os.path.split(absolute(path))
    return _folder(parent), name


def make_folders(path: str) -> Folder:
    node = _root
    for part in filter(None, path.split("/")):
        node = node.setdefault(part, {})
        if not isinstance(node, dict):
            raise _error(errno.ENOTDIR, path)
    return node


def put(path: str, file: File) -> File:
    """Also creates the parent folders: a script may rely on any folder of its container image."""
    parent, _, name = path.rpartition("/")
    make_folders(parent)[name] = file
    return file


def read(path: Any) -> bytes:
    return bytes(_file(path).read())


class _OpenFile(io.RawIOBase):
    def __init__(self, path: Any, flags: int) -> None:
        self.descriptor = -1
        if lookup(path) is None and flags & os.O_CREAT:
            put(absolute(path), File())
        elif flags & os.O_EXCL and flags & os.O_CREAT:
            raise _error(errno.EEXIST, path)
        self.file = File() if absolute(path) == os.devnull else _file(path)
        self.name, self.flags, self.position = path, flags, 0
        self.file.content, self.file.is_compressed = b"" if flags & os.O_TRUNC else self.file.read(), False
        if flags & os.O_APPEND:
            self.position = len(self.file.content)
        self.descriptor = max(_descriptors, default=_FIRST_DESCRIPTOR) + 1

    # In WASI, O_RDWR is the union of the other two flags.
    def readable(self) -> bool:
        return self.flags & os.O_RDWR != os.O_WRONLY

    def writable(self) -> bool:
        return self.flags & os.O_RDWR in (os.O_WRONLY, os.O_RDWR)

    def seekable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self.descriptor

    def readall(self) -> bytes:
        rest = bytes(self.file.content[self.position :])
        self.position += len(rest)
        return rest

    def readinto(self, buffer: Any) -> int:
        part = self.file.content[self.position : self.position + len(buffer)]
        buffer[: len(part)] = part
        self.position += len(part)
        return len(part)

    def _mutable(self, length: int) -> bytearray:
        if not self.writable():
            raise io.UnsupportedOperation("not writable")
        if not isinstance(self.file.content, bytearray):
            self.file.content = bytearray(self.file.content)
        self.file.content.extend(bytes(max(0, length - len(self.file.content))))
        return self.file.content

    def write(self, buffer: Any) -> int:
        part = bytes(buffer)
        start = len(self.file.content) if self.flags & os.O_APPEND else self.position
        self._mutable(start)[start : start + len(part)] = part
        self.position = start + len(part)
        return len(part)

    def seek(self, offset: int, whence: int = 0) -> int:
        position = offset + (0, self.position, len(self.file.content))[whence]
        if position < 0:
            raise _error(errno.EINVAL, self.name)
        self.position = position
        return position

    def truncate(self, size: int | None = None) -> int:
        size = self.position if size is None else size
        del self._mutable(size)[size:]
        return size

    def close(self) -> None:
        if _descriptors.get(self.descriptor) is self:
            del _descriptors[self.descriptor]
        super().close()


def _open_descriptor(path: Any, flags: int, mode: int = 0o777, *, dir_fd: None = None) -> int:
    opened = _OpenFile(path, flags)
    _descriptors[opened.descriptor] = opened
    return opened.descriptor


def _open(
    file: Any,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    closefd: bool = True,
    opener: Callable[[Any, int], int] | None = None,
) -> Any:
    creation = {"w": os.O_TRUNC, "a": os.O_APPEND, "x": os.O_EXCL}
    flags = sum(flag | os.O_CREAT for letter, flag in creation.items() if letter in mode)
    flags |= os.O_RDWR if "+" in mode else os.O_RDONLY if "r" in mode else os.O_WRONLY
    if not isinstance(file, int):
        file = _STREAMS.get(absolute(file)) or (opener or _open_descriptor)(os.fspath(file), flags)
    if file not in _descriptors:
        return real_open(file, mode, buffering if "b" in mode else 1, encoding, errors, newline, closefd=False)
    raw = _descriptors[file]
    raw.mode = mode  # type: ignore[attr-defined]
    if buffering == 0:
        return raw
    buffered: Any = (io.BufferedRandom if "+" in mode else io.BufferedReader if "r" in mode else io.BufferedWriter)(raw)
    if "b" in mode:
        return buffered
    text = io.TextIOWrapper(buffered, "utf-8" if encoding in (None, "locale") else encoding, errors, newline)
    text.mode = mode  # type: ignore[misc]
    return text


def flush_all() -> None:
    """Writes what the files that were never closed still hold, as the end of a process would."""
    if any(it.writable() for it in _descriptors.values()):
        for stream in gc.get_objects():
            if type(stream) in (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom):
                try:
                    stream.flush()
                except ValueError:
                    # It is closed or detached, so it holds nothing.
                    continue


def _status(node: File | Folder) -> os.stat_result:
    mode, size = (stat.S_IFREG | 0o644, len(node.read())) if isinstance(node, File) else (stat.S_IFDIR | 0o755, 0)
    times = {f"st_{it}time_ns": 0 for it in "amc"}
    return os.stat_result((mode, id(node), 1, 1, 0, 0, size, 0, 0, 0), times)


def _stat(path: Any, **_: Any) -> os.stat_result:
    return os.fstat(path) if isinstance(path, int) else _status(_existing(path))


class _Entry:
    """An `os.DirEntry`."""

    def __init__(self, folder: Any, name: str, node: File | Folder) -> None:
        self.name, self.path, self.node = name, os.path.join(os.fsdecode(folder), name), node

    def __fspath__(self) -> str:
        return self.path

    def is_dir(self, **_: Any) -> bool:
        return not isinstance(self.node, File)

    def is_file(self, **_: Any) -> bool:
        return isinstance(self.node, File)

    def is_symlink(self) -> bool:
        return False

    is_junction = is_symlink

    def inode(self) -> int:
        return id(self.node)

    def stat(self, **_: Any) -> os.stat_result:
        return _status(self.node)


class _Scan:
    """The result of `os.scandir`."""

    def __init__(self, path: Any = ".") -> None:
        self.entries = iter([_Entry(path, name, node) for name, node in sorted(_folder(path).items())])

    def __iter__(self) -> _Scan:
        return self

    __enter__ = __iter__

    def __next__(self) -> _Entry:
        return next(self.entries)

    def close(self, *_: Any) -> None:
        self.entries = iter(())

    __exit__ = close


def _mkdir(path: Any, mode: int = 0o777, **_: Any) -> None:
    if lookup(path) is not None:
        raise _error(errno.EEXIST, path)
    parent, name = _place(path)
    parent[name] = {}


def _rmdir(path: Any, **_: Any) -> None:
    if _folder(path):
        raise _error(errno.ENOTEMPTY, path)
    parent, name = _place(path)
    del parent[name]


def _unlink(path: Any, **_: Any) -> None:
    _file(path)
    parent, name = _place(path)
    del parent[name]


def _rename(src: Any, dst: Any, **_: Any) -> None:
    node, replaced = _existing(src), lookup(dst)
    if absolute(dst).startswith(absolute(src) + "/"):
        raise _error(errno.EINVAL, dst)
    (old_parent, old_name), (parent, name) = _place(src), _place(dst)
    if replaced is not None and replaced is not node:
        (_unlink if isinstance(node, File) else _rmdir)(dst)
    parent[name] = old_parent.pop(old_name)


def _chdir(path: Any) -> None:
    global _working_folder
    _folder(path)
    _working_folder = absolute(path)


def _ignore_metadata(path: Any, *_: Any, **__: Any) -> None:
    _stat(path)


def _for_descriptors(name: str, function: Callable[..., Any]) -> Callable[..., Any]:
    real = getattr(os, name)
    return (
        lambda number, *more: function(_descriptors[number], *more) if number in _descriptors else real(number, *more)
    )


def install() -> None:
    for folder in ("/tmp", "/var/tmp"):
        make_folders(folder)
    put(os.devnull, File())
    by_descriptor: dict[str, Callable[..., Any]] = {
        "close": _OpenFile.close,
        "fstat": lambda it: _status(it.file),
        "fsync": lambda it: None,
        "ftruncate": _OpenFile.truncate,
        "lseek": _OpenFile.seek,
        "read": _OpenFile.read,
        "write": _OpenFile.write,
    }
    functions: dict[str, object] = {
        **{name: _for_descriptors(name, function) for name, function in by_descriptor.items()},
        **dict.fromkeys(["chmod", "utime"], _ignore_metadata),
        **dict.fromkeys(["stat", "lstat"], _stat),
        **dict.fromkeys(["remove", "unlink"], _unlink),
        **dict.fromkeys(["rename", "replace"], _rename),
        "access": lambda path, mode, **_: lookup(path) is not None,
        "chdir": _chdir,
        "getcwd": lambda: _working_folder,
        "listdir": lambda path=".": sorted(_folder(path)),
        "mkdir": _mkdir,
        "open": _open_descriptor,
        "rmdir": _rmdir,
        "scandir": _Scan,
    }
    vars(os).update(functions)
    vars(builtins)["open"] = vars(io)["open"] = _open
    vars(io)["open_code"] = lambda path: _open(path, "rb")
    # Stack traces get their source lines through it, and it has its own reference to `open`.
    vars(tokenize)["_builtin_open"] = _open
