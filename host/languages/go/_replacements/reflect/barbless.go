package reflect

import "iter"

// The linker keeps these two whenever protobuf is used, and then keeps every method of every type for them.

func (*rtype) Methods() iter.Seq[Method] {
	panic("reflect: Methods is not available in a hook; use Method(i)")
}

func (Value) Methods() iter.Seq2[Method, Value] {
	panic("reflect: Methods is not available in a hook; use Method(i)")
}
