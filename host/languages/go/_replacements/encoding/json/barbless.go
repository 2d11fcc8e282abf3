//go:build !goexperiment.jsonv2

package json

// skip passes over the array or object whose opening bracket was just read. The scanner, whose indirect call for each
// byte is slow in WebAssembly, sees it as an empty one.
func (d *decodeState) skip() {
	d.off = barblessSkipNested(d.data, d.off)
	d.opcode = d.scan.step(&d.scan, d.data[d.off-1])
}
