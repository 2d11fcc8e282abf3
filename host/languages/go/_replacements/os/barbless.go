package os

import "runtime"

func Exit(code int) {
	status := ""
	for rest := uint8(code); status == "" || rest > 0; rest /= 10 {
		status = string(rune('0'+rest%10)) + status
	}
	runtime.BarblessFail("os.Exit(" + status + ") was called; return from the hook instead")
}
