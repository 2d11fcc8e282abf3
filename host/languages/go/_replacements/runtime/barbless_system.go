package runtime

// The system calls of WASI preview 1, on the imports of a component. They run where the runtime must not allocate.

import "unsafe"

var (
	// False during initialisation, when only the log can be used.
	barblessStarted bool
	// Nanoseconds. Reading the clock advances it, so that a busy wait ends.
	barblessMonotonic timestamp = 1e9
	// The wall clock minus the monotonic clock.
	barblessEpoch timestamp
	// Lines that are begun on standard output and standard error.
	barblessLines [2]struct {
		length int
		text   [8192]byte
	}
)

//go:wasmimport wasi:clocks/wall-clock@0.2.0 now
func barblessWallClock(result unsafe.Pointer)

//go:wasmimport wasi:clocks/monotonic-clock@0.2.0 subscribe-duration
func barblessTimer(nanoseconds uint64) int32

//go:wasmimport wasi:io/poll@0.2.0 [method]pollable.block
func barblessWait(timer int32)

//go:wasmimport wasi:io/poll@0.2.0 [resource-drop]pollable
func barblessDropTimer(timer int32)

//go:wasmimport wasi:random/random@0.2.0 get-random-u64
func barblessRandom() uint64

//go:wasmimport barbless:hooks/log@0.2.2 write
func barblessLog(level uint32, text *byte, length uint32, fields, count uint32)

func barblessStart() {
	now := (*[2]uint64)(BarblessAllocate(16))
	barblessWallClock(unsafe.Pointer(now))
	barblessEpoch = timestamp(now[0]*1e9+uint64(uint32(now[1]))) - barblessMonotonic
	barblessStarted = true
}

func goenvs() { argslice, envs = []string{"hook"}, []string{} }

func exit(int32) {
	barblessFlush()
	abort()
}

func sched_yield() errno { return 0 }

func clock_time_get(clock clockid, _ timestamp, time *timestamp) errno {
	barblessMonotonic += 1000
	*time = barblessMonotonic
	if clock == clockRealtime {
		*time += barblessEpoch
	}
	return 0
}

// poll_oneoff is called only to sleep: no file can be opened.
func poll_oneoff(in *subscription, _ *event, _ size, events *size) errno {
	duration := in.u.subscriptionClock().timeout
	if barblessStarted && duration > 0 {
		timer := barblessTimer(duration)
		barblessWait(timer)
		barblessDropTimer(timer)
	}
	barblessMonotonic += duration
	*events = 0
	return 0
}

// readRandom seeds the generator of the runtime. BarblessMain seeds it again.
func readRandom(bytes []byte) int {
	if barblessStarted {
		BarblessRandom(bytes)
	} else {
		bytes[0] = 1
	}
	return len(bytes)
}

// BarblessRandom fills bytes from the seed of the run. If a dependency calls it while it is initialised, the build
// notices the import call and does not save the initialised state.
func BarblessRandom(bytes []byte) {
	var bits uint64
	for i := range bytes {
		if i%8 == 0 {
			bits = barblessRandom()
		}
		bytes[i], bits = byte(bits), bits>>8
	}
}

func write1(fd uintptr, text unsafe.Pointer, length int32) int32 {
	BarblessWrite(int(fd), (*[1 << 30]byte)(text)[:length])
	return length
}

// BarblessWrite turns standard output (1) and standard error (2) into log lines.
func BarblessWrite(fd int, text []byte) {
	line := &barblessLines[(fd-1)&1]
	for _, c := range text {
		if c != '\n' {
			line.text[line.length] = c
			line.length++
		}
		if c == '\n' || line.length == len(line.text) {
			barblessEndLine((fd - 1) & 1)
		}
	}
}

func barblessFlush() {
	barblessEndLine(0)
	barblessEndLine(1)
}

func barblessEndLine(stream int) {
	line := &barblessLines[stream]
	text := slicebytetostringtmp(&line.text[0], line.length)
	// The host refuses a string that is not UTF-8.
	for i, c := range text {
		if c == '\uFFFD' {
			line.text[i] = '?'
		}
	}
	if line.length > 0 {
		barblessLog(uint32(1+stream), &line.text[0], uint32(line.length), 0, 0)
	}
	line.length = 0
}
