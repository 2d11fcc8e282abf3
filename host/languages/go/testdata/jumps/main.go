// Command jumps uses each way in which Go code is left and resumed: goroutines, stack growth, collection and recover.
package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"slices"
)

func collatz(n int) int {
	switch {
	case n == 1:
		runtime.GC()
		return 0
	case n%2 == 0:
		return 1 + collatz(n/2)
	}
	return 1 + collatz(3*n+1)
}

func divide(a, b int) (result string) {
	defer func() {
		if problem := recover(); problem != nil {
			result = fmt.Sprint(problem)
		}
	}()
	return fmt.Sprint(a / b)
}

func main() {
	results := make(chan string)
	for n := range 30 {
		go func() { results <- divide(collatz(n+1), n%7) }()
	}
	var all []string
	for range 30 {
		all = append(all, <-results)
	}
	slices.Sort(all)
	text, _ := json.Marshal(map[string]any{"all": all})
	var decoded any
	err := json.Unmarshal(regexp.MustCompile(`"(\d+)"`).ReplaceAll(text, []byte("$1.5")), &decoded)
	fmt.Println(decoded, err)
}
