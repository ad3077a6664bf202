// The sequential specifications that Porcupine holds a history against. Each key has one model.

package main

import (
	"fmt"
	"strconv"

	"github.com/anishathalye/porcupine"
)

// An operation as tests/faults/history.py writes it. Out is nil when the client learned no result.
type operation struct {
	Client string
	Call   int64
	Return int64
	F      string
	Arg    string
	Expect string
	Out    *string
}

func (op operation) saw(value string) bool { return op.Out == nil || *op.Out == value }

func (op operation) String() string {
	out := "?"
	if op.Out != nil {
		out = strconv.Quote(*op.Out)
	}
	if op.F == "cas" {
		return fmt.Sprintf("cas(%s, %s) -> %s", op.Expect, op.Arg, out)
	}
	return fmt.Sprintf("%s(%s) -> %s", op.F, op.Arg, out)
}

// A row with a list of unique words. An append returns the list before it.
func stepList(list string, op operation) (bool, string) {
	switch op.F {
	case "read":
		return op.saw(list), list
	case "append":
		return op.saw(list), list + op.Arg
	}
	panic("a list has no operation " + op.F)
}

// A cache entry. The empty string is a missing key.
func stepCache(value string, op operation) (bool, string) {
	switch op.F {
	case "read":
		return op.saw(value), value
	case "put":
		if op.Out != nil && *op.Out == "0" { // a late put stores nothing
			return true, value
		}
		return true, op.Arg
	case "take":
		return op.saw(value), ""
	case "replace":
		if value == "" {
			return op.saw(""), ""
		}
		return op.saw(value), op.Arg
	case "cas":
		if value == op.Expect {
			return op.saw("1"), op.Arg
		}
		return op.saw("0"), value
	}
	panic("a cache entry has no operation " + op.F)
}

// A counter, the message numbers of a topic, or how often a row was inserted. An add returns the new value.
func stepCounter(value int64, op operation) (bool, int64) {
	switch op.F {
	case "read":
	case "add":
		value += number(op.Arg)
	default:
		panic("a counter has no operation " + op.F)
	}
	return op.saw(strconv.FormatInt(value, 10)), value
}

type lock struct {
	token int64 // the last one that was granted
	held  bool
}

// A lock. Arg is the token. A lock is free only after its unlock, or after an "expire" that the history allows.
func stepLock(state lock, op operation) (bool, lock) {
	token := number(op.Arg)
	holds := state.held && state.token == token
	answer := "0"
	if holds {
		answer = "1"
	}
	switch op.F {
	case "lock":
		return !state.held && token > state.token, lock{token, true}
	case "check": // also a fenced write: 1 is committed, 0 is HQL_FENCED
		return op.saw(answer), state
	case "unlock":
		return op.saw(answer), lock{state.token, state.held && !holds}
	case "expire":
		return holds, lock{state.token, false}
	}
	panic("a lock has no operation " + op.F)
}

func number(text string) int64 {
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return value
}

// modelOf makes a model whose first state is the zero value.
func modelOf[State comparable](step func(State, operation) (bool, State)) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return *new(State) },
		Step: func(state, input, _ any) (bool, any) {
			return step(state.(State), input.(operation))
		},
		DescribeOperation: func(input, _ any) string { return input.(operation).String() },
	}
}

var models = map[string]porcupine.Model{
	"list":    modelOf(stepList),
	"cache":   modelOf(stepCache),
	"counter": modelOf(stepCounter),
	"topic":   modelOf(stepCounter),
	"insert":  modelOf(stepCounter),
	"lock":    modelOf(stepLock),
}
