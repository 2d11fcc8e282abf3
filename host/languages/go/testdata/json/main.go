// Command json prints each pair of type and document that BarblessUnmarshalValid decodes differently from Unmarshal.
package main

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"time"
)

type inner struct{ A string }

type tree struct {
	A *tree
	B []tree
}

type field[T any] struct {
	A T
	B string `json:"b"`
}

var values = []string{
	`null`, `true`, `7`, `-1.5e3`, `""`, `"7"`, `"é"`, `"a\"]\\\n\u0001"`, `"YQ=="`, `"10.0.0.1"`, `"2030-01-01T00:00:00Z"`,
	`[]`, `[1,2]`, `["x",null,"y"]`, `[[],{}]`, `[{"a":"x"},{"A":"y","c":[1,{"}":"]"}]},{}]`,
	`{}`, `{"a":"x"}`, `{"\u0061":"x"}`, `{"a":{"a":null,"b":[{"b":[]}]}}`, `{"A":["x","y"],"a":["z"]}`,
	`{"c":1,"d":"}","a":"last"}`,
}

func compare[T any](initial func() T) {
	for _, value := range values {
		same(value, initial)
		same(`{"a":`+value+`,"b":"after"}`, func() field[T] { return field[T]{A: initial()} })
		same(`[`+value+`,`+value+`]`, zero[[]T])
	}
}

func same[T any](text string, initial func() T) {
	got, want := initial(), initial()
	gotError, wantError := json.BarblessUnmarshalValid([]byte(text), &got), json.Unmarshal([]byte(text), &want)
	if fmt.Sprint(gotError) != fmt.Sprint(wantError) || !reflect.DeepEqual(got, want) {
		fmt.Printf("%T from %s: got %v, %v; want %v, %v\n", got, text, got, gotError, want, wantError)
	}
}

func zero[T any]() (value T) { return value }

func main() {
	compare(zero[string])
	compare(zero[*string])
	compare(zero[int])
	compare(zero[bool])
	compare(zero[any])
	compare(zero[[]byte])
	compare(zero[[1]int])
	compare(zero[json.Number])
	compare(zero[json.RawMessage])
	compare(zero[time.Time])
	compare(zero[*time.Time])
	compare(zero[netip.Addr])
	compare(zero[map[string]string])
	compare(zero[tree])
	compare(zero[**inner])
	compare(zero[[]inner])
	compare(zero[field[[]string]])
	compare(zero[struct{ inner }])
	compare(zero[struct{ *inner }])
	compare(zero[struct{ time.Time }])
	compare(zero[struct {
		A int `json:",string"`
	}])
	compare(func() []inner { return []inner{{"1"}, {"2"}, {"3"}, {"4"}} })
	compare(func() any { return &inner{"kept"} })
	compare(func() *inner { return &inner{"kept"} })
}
