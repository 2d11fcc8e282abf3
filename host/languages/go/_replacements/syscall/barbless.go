package syscall

import (
	"runtime"
	"unsafe"
)

func Write(fd int, text []byte) (int, error) {
	if fd != 1 && fd != 2 {
		return 0, EBADF
	}
	runtime.BarblessWrite(fd, text)
	return len(text), nil
}

// Open finds no file, which libraries that look for optional configuration files expect.
func Open(string, int, uint32) (int, error) { return -1, ENOENT }

func Stat(string, *Stat_t) error { return ENOENT }

func Lstat(string, *Stat_t) error { return ENOENT }

func random_get(bytes *byte, length size) Errno {
	runtime.BarblessRandom(unsafe.Slice(bytes, length))
	return 0
}
