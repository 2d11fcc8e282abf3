//go:build goexperiment.jsonv2

package json

// BarblessUnmarshalValid is Unmarshal for text that the host has written.
func BarblessUnmarshalValid(data []byte, v any) error { return Unmarshal(data, v) }
