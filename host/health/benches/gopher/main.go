// The other side of the benchmark: health scripts on gopher-lua, used as Argo CD 3.6 uses it. A script is compiled once;
// each check has a new state with all libraries and a timeout. Argo CD's detour of the result through JSON is left out.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"time"

	lua "github.com/yuin/gopher-lua"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func convert(state *lua.LState, value any) lua.LValue {
	switch value := value.(type) {
	case bool:
		return lua.LBool(value)
	case float64:
		return lua.LNumber(value)
	case string:
		return lua.LString(value)
	case []any:
		table := state.CreateTable(len(value), 0)
		for _, item := range value {
			table.Append(convert(state, item))
		}
		return table
	case map[string]any:
		table := state.CreateTable(0, len(value))
		for name, item := range value {
			table.RawSetString(name, convert(state, item))
		}
		return table
	}
	return lua.LNil
}

func check(script *lua.FunctionProto, object any) map[string]string {
	state := lua.NewState()
	defer state.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	state.SetContext(ctx)
	state.SetGlobal("obj", convert(state, object))
	state.Push(state.NewFunctionFromProto(script))
	if err := state.PCall(0, lua.MultRet, nil); err != nil {
		return map[string]string{"status": "Unknown", "message": err.Error()}
	}
	table, ok := state.Get(-1).(*lua.LTable)
	if !ok {
		return nil
	}
	field := func(name string) string { return lua.LVAsString(table.RawGetString(name)) }
	return map[string]string{"status": field("status"), "message": field("message")}
}

func main() {
	var job struct {
		Scripts []string
		Objects []any
		Rounds  int
	}
	must(json.NewDecoder(os.Stdin).Decode(&job))
	var compiled []*lua.FunctionProto
	var answers []map[string]string
	for i, source := range job.Scripts {
		function, err := lua.NewState().LoadString(source)
		must(err)
		compiled = append(compiled, function.Proto)
		answers = append(answers, check(function.Proto, job.Objects[i]))
	}
	var micros []float64
	for range job.Rounds {
		for i, script := range compiled {
			begun := time.Now()
			check(script, job.Objects[i])
			micros = append(micros, time.Since(begun).Seconds()*1e6)
		}
	}
	must(json.NewEncoder(os.Stdout).Encode([]any{micros, answers}))
}
