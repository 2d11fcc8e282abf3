package runtime

import (
	"internal/abi"
	"internal/stringslite"
	"unsafe"
)

// Set by the linker.
var (
	// The packages that are initialised at each call, with a comma before and after each.
	barblessDeferred string
	// The import path of the author's module with a final slash, and the folder that stands for it in locations.
	barblessModule, barblessPrefix string
)

var (
	barblessTasks []*initTask
	// Memory that the host has written to. An instance serves one call, so it is never freed.
	barblessAllocations []unsafe.Pointer
)

// doInit initialises the dependencies. That happens once, at build time, so the author's packages are kept for later.
func doInit(tasks []*initTask) {
	for _, task := range tasks {
		first := *(*uintptr)(add(unsafe.Pointer(task), 8))
		if barblessIsDeferred(funcpkgpath(findfunc(first))) {
			barblessTasks = append(barblessTasks, task)
		} else {
			doInit1(task)
		}
	}
}

func barblessIsDeferred(pkg string) bool {
	return pkg != "runtime" && stringslite.Index(barblessDeferred, ","+pkg+",") >= 0
}

// BarblessMain runs the program as a new process would: new random state, the author's initialisers, and main.
func BarblessMain() {
	barblessStart()
	globalRand.init = false
	randinit()
	mrandinit(getg().m)
	for _, task := range barblessTasks {
		doInit1(task)
	}
	main := main_main
	main()
	barblessFlush()
}

// BarblessAllocate returns memory for the host. No collection starts here, because it could run a goroutine that calls
// the host, which the component model forbids during an allocation.
func BarblessAllocate(size uint32) unsafe.Pointer {
	mp := acquirem()
	memory := mallocgc(uintptr(size|7)+1, nil, false)
	barblessAllocations = append(barblessAllocations, memory)
	releasem(mp)
	return memory
}

// BarblessStaticSize returns the bytes of memory below the heap.
func BarblessStaticSize() int64 { return int64(firstmoduledata.end) }

// BarblessOwnFile returns the path of a source file within the author's module.
func BarblessOwnFile(file string) (string, bool) { return stringslite.CutPrefix(file, barblessModule) }

// preprintpanics runs for a panic that nothing has recovered, in any goroutine.
func preprintpanics(p *_panic) {
	switch value := p.arg.(type) {
	case error:
		p.arg = value.Error()
	case stringer:
		p.arg = value.String()
	}
	message, ok := p.arg.(string)
	if !ok {
		message = "panic with a value of type " + toRType(abi.TypeOf(p.arg)).string()
	}
	BarblessFail(message)
}

// BarblessFail logs the stack trace, and ends the call with a message and the innermost location in the author's code.
func BarblessFail(message string) {
	barblessFlush()
	counters := make([]uintptr, 257)
	// The last frame is the go statement that started the goroutine.
	frames := CallersFrames(append(counters[:Callers(2, counters[:256])], getg().gopc))
	own, dependency := "", ""
	barblessPrint("stack trace, innermost call first:")
	for more := true; more; {
		var frame Frame
		frame, more = frames.Next()
		var digits [20]byte
		location := frame.File + ":" + string(barblessDecimal(digits[:], frame.Line))
		if relative, isOwn := BarblessOwnFile(location); isOwn {
			if location = barblessPrefix + "/" + relative; own == "" {
				own = location
			}
		} else if barblessIsAdapter(frame.File) {
			continue
		} else if slash := stringslite.IndexByte(location, '/'); dependency == "" && slash > 0 && stringslite.IndexByte(location[:slash], '.') > 0 {
			dependency = location
		}
		barblessPrint("  " + frame.Function + " (" + location + ")")
	}
	if own == "" {
		own = dependency
	}
	// The conversion replaces invalid UTF-8, which the host refuses.
	barblessReportPanic(string([]rune(message)), own)
	abort()
}

// barblessIsAdapter reports whether a file is part of the runtime or of Barbless, or has no source.
func barblessIsAdapter(file string) bool {
	return !stringslite.HasSuffix(file, ".go") || stringslite.HasPrefix(file, "runtime/") ||
		stringslite.Index(file, "/barbless") >= 0 && stringslite.HasPrefix(file, "github.com/deckhouse/module-sdk")
}

func barblessPrint(line string) {
	BarblessWrite(2, unsafe.Slice(unsafe.StringData(line), len(line)))
	barblessEndLine(1)
}

func barblessDecimal(buffer []byte, number int) []byte {
	at := len(buffer)
	for ; number > 0; number /= 10 {
		at--
		buffer[at] = byte('0' + number%10)
	}
	return buffer[at:]
}

//go:wasmimport barbless:hooks/log@0.2.2 report-panic
func barblessReportPanic(message, location string)
