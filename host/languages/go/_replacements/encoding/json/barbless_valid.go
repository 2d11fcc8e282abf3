//go:build !goexperiment.jsonv2

package json

import (
	"reflect"
	"sync"
)

// BarblessUnmarshalValid is Unmarshal for text that the host has written: valid, and without space between tokens. It
// reads the text once. Plain structs, slices and strings are decoded here, and all other values by the standard code.
func BarblessUnmarshalValid(data []byte, v any) error {
	if target := reflect.ValueOf(v); target.Kind() == reflect.Pointer && !target.IsNil() {
		d := new(decodeState).init(data)
		if d.barblessValue(barblessPlanOf(target.Type()), target) == nil && d.savedError == nil {
			return nil
		}
	}
	// Only the standard code knows the path of the field that an error names.
	return new(decodeState).init(data).unmarshal(v)
}

// barblessPlan says how the values of one type are decoded.
type barblessPlan struct {
	// Invalid if the standard code decodes them.
	kind reflect.Kind
	// The plan of a pointer's or slice's element. It is made on first use, because types can be recursive.
	element *barblessPlan
	fields  structFields
	// The first keys that occurred in a struct. Comparing them is faster than hashing.
	members []barblessMember
}

type barblessMember struct {
	quotedKey string
	index     []int
	// Nil if the struct has no such field.
	plan *barblessPlan
}

var barblessPlans sync.Map

func barblessPlanOf(t reflect.Type) *barblessPlan {
	if known, ok := barblessPlans.Load(t); ok {
		return known.(*barblessPlan)
	}
	plan, pointer := &barblessPlan{kind: t.Kind()}, t
	if t.Kind() != reflect.Pointer {
		pointer = reflect.PointerTo(t)
	}
	switch {
	case pointer.Implements(reflect.TypeFor[Unmarshaler]()) || pointer.Implements(textUnmarshalerType):
		plan.kind = reflect.Invalid
	case t.Kind() == reflect.Struct:
		plan.fields = cachedTypeFields(t)
		for _, f := range plan.fields.list {
			isPlain := !f.quoted && t.FieldByIndex(f.index).IsExported()
			for length := 1; length < len(f.index); length++ {
				isPlain = isPlain && t.FieldByIndex(f.index[:length]).Type.Kind() == reflect.Struct
			}
			if !isPlain {
				plan.kind = reflect.Invalid
			}
		}
	}
	barblessPlans.Store(t, plan)
	return plan
}

func (p *barblessPlan) elementOf(v reflect.Value) *barblessPlan {
	if p.element == nil {
		p.element = barblessPlanOf(v.Type().Elem())
	}
	return p.element
}

func (p *barblessPlan) member(v reflect.Value, quotedKey []byte) *barblessMember {
	for i := range p.members {
		if p.members[i].quotedKey == string(quotedKey) {
			return &p.members[i]
		}
	}
	key, _ := unquoteBytes(quotedKey) // the text is valid
	found := p.fields.byExactName[string(key)]
	if found == nil {
		found = p.fields.byFoldedName[string(foldName(key))]
	}
	member := &barblessMember{quotedKey: string(quotedKey)}
	if found != nil {
		member.index, member.plan = found.index, barblessPlanOf(v.Type().FieldByIndex(found.index).Type)
	}
	if len(p.members) < 48 {
		p.members = append(p.members, *member)
	}
	return member
}

// barblessValue decodes the value that starts at d.off, and moves d.off behind it.
func (d *decodeState) barblessValue(plan *barblessPlan, v reflect.Value) error {
	start := d.off
	switch first := d.data[start]; {
	case plan.kind == reflect.Pointer && first != 'n':
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		return d.barblessValue(plan.elementOf(v), v.Elem())
	case plan.kind == reflect.Struct && first == '{':
		return d.barblessStruct(plan, v)
	case plan.kind == reflect.Slice && first == '[' && d.data[start+1] != ']' && v.IsNil():
		return d.barblessSlice(plan.elementOf(v), v)
	case first == '{' || first == '[':
		d.scan.reset()
		d.scanNext()
		if first == '{' {
			return d.object(v)
		}
		return d.array(v)
	case plan.kind == reflect.String && first == '"' && v.Type() != numberType:
		end, hasEscapes := barblessSkipString(d.data, start+1)
		if d.off = end; !hasEscapes {
			v.SetString(string(d.data[start+1 : end-1]))
			return nil
		}
	default:
		d.off = barblessSkip(d.data, start)
	}
	return d.literalStore(d.data[start:d.off], v, false)
}

func (d *decodeState) barblessStruct(plan *barblessPlan, v reflect.Value) error {
	data := d.data
	if data[d.off+1] == '}' {
		d.off++
	}
	// d.off is at the opening brace, at a comma, or at the closing brace.
	for data[d.off] != '}' {
		colon, _ := barblessSkipString(data, d.off+2)
		member := plan.member(v, data[d.off+1:colon])
		if d.off = colon + 1; member.plan == nil {
			d.off = barblessSkip(data, d.off)
		} else if err := d.barblessValue(member.plan, v.FieldByIndex(member.index)); err != nil {
			return err
		}
	}
	d.off++
	return nil
}

func (d *decodeState) barblessSlice(element *barblessPlan, v reflect.Value) error {
	for length := 0; d.data[d.off] != ']'; length++ {
		d.off++
		v.Grow(1)
		v.SetLen(length + 1)
		if err := d.barblessValue(element, v.Index(length)); err != nil {
			return err
		}
	}
	d.off++
	return nil
}

// barblessSkip returns the end of the value that starts at this offset.
func barblessSkip(data []byte, at int) int {
	switch data[at] {
	case '"':
		at, _ = barblessSkipString(data, at+1)
	case '[', '{':
		at = barblessSkipNested(data, at+1)
	default:
		for at < len(data) && data[at] != ',' && data[at] != ']' && data[at] != '}' {
			at++
		}
	}
	return at
}

// barblessSkipString starts behind the opening quote.
func barblessSkipString(data []byte, at int) (end int, hasEscapes bool) {
	for ; data[at] != '"'; at++ {
		if data[at] == '\\' {
			at, hasEscapes = at+1, true
		}
	}
	return at + 1, hasEscapes
}

// barblessSkipNested starts behind the opening bracket.
func barblessSkipNested(data []byte, at int) int {
	for depth := 1; depth > 0; {
		at++
		switch data[at-1] {
		case '"':
			at, _ = barblessSkipString(data, at)
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		}
	}
	return at
}
