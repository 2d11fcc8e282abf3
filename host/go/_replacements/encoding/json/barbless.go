//go:build !goexperiment.jsonv2

// The scanner makes an indirect call for each byte, which is slow in WebAssembly. These functions avoid it where the
// text is known to be valid.

package json

// BarblessUnmarshalValid is Unmarshal for text that the host has written.
func BarblessUnmarshalValid(data []byte, v any) error {
	return new(decodeState).init(data).unmarshal(v)
}

// skip passes over the array or object whose opening bracket was just read. The scanner sees it as an empty one.
func (d *decodeState) skip() {
	data, at := d.data, d.off
	for depth := 1; depth > 0; at++ {
		switch data[at] {
		case '"':
			for at++; data[at] != '"'; at++ {
				if data[at] == '\\' {
					at++
				}
			}
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		}
	}
	d.off, d.opcode = at, d.scan.step(&d.scan, data[at-1])
}
