// Judges histories for linearizability with Porcupine.
//
//	checker [FOLDER] < histories > verdicts
//
// Each input line is the history of one key. Each output line is its verdict: "Ok", "Illegal", or "Unknown" after a timeout.
// FOLDER gets Porcupine's drawing of each illegal history.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/anishathalye/porcupine"
)

const timeoutPerKey = 10 * time.Minute

type history struct {
	Model string
	Key   string
	Ops   []operation
}

type verdict struct {
	Result porcupine.CheckResult `json:"result"`
	Detail string                `json:"detail"`
}

func operations(ops []operation) []porcupine.Operation {
	clients := map[string]int{}
	var all []porcupine.Operation
	for _, op := range ops {
		if _, known := clients[op.Client]; !known {
			clients[op.Client] = len(clients)
		}
		all = append(all, porcupine.Operation{ClientId: clients[op.Client], Input: op, Call: op.Call, Return: op.Return})
	}
	return all
}

// explain names the state after the longest legal order, and the earliest operation that is not in this order.
func explain(model porcupine.Model, ops []operation, info porcupine.LinearizationInfo) string {
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	state, placed := model.Init(), map[int]bool{}
	for _, at := range longest {
		_, state = model.Step(state, ops[at], nil)
		placed[at] = true
	}
	var next *operation
	for at := range ops {
		if !placed[at] && (next == nil || ops[at].Return < next.Return) {
			next = &ops[at]
		}
	}
	return fmt.Sprintf("%s of %s at %.3f s does not fit after %d of %d operations, in state \"%v\"",
		next, next.Client, float64(next.Call)/1e9, len(longest), len(ops), state)
}

func judge(h history, folder string) verdict {
	model, known := models[h.Model]
	if !known {
		log.Fatalf("key %s has the unknown model %q", h.Key, h.Model)
	}
	result := porcupine.CheckOperationsTimeout(model, operations(h.Ops), timeoutPerKey)
	if result == porcupine.Unknown {
		return verdict{result, fmt.Sprintf("no verdict on %d operations within %v", len(h.Ops), timeoutPerKey)}
	}
	if result == porcupine.Ok || folder == "" {
		return verdict{Result: result}
	}
	_, info := porcupine.CheckOperationsVerbose(model, operations(h.Ops), timeoutPerKey)
	drawing := h.Model + "-" + url.PathEscape(h.Key) + ".html"
	if err := porcupine.VisualizePath(model, info, filepath.Join(folder, drawing)); err != nil {
		log.Fatal(err)
	}
	return verdict{result, explain(model, h.Ops, info) + "; see " + drawing}
}

func main() {
	folder := ""
	if len(os.Args) > 1 {
		folder = os.Args[1]
	}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	in.DisallowUnknownFields()
	for {
		var h history
		if err := in.Decode(&h); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if err := out.Encode(judge(h, folder)); err != nil {
			log.Fatal(err)
		}
	}
}
