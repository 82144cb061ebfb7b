package main

import (
	"encoding/json"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

func init() { commands["linearize"] = linearize }

// An operation on a register, which finds a value there, leaves one, or both.
type step struct {
	Call, Return  float64
	Finds, Leaves *string
}

// The state is the register's value, or nil while that is unknown.
var register = porcupine.Model{
	Init: func() any { return nil },
	Step: func(state, input, _ any) (bool, any) {
		step := input.(step)
		if step.Finds != nil && state != nil && state != *step.Finds {
			return false, state
		}
		if step.Leaves != nil {
			return true, *step.Leaves
		}
		return true, *step.Finds
	},
}

// linearize reads a list of histories. For each it prints the index of the first step that fits in
// no order, or -1 if the history is linearizable.
func linearize([]string) {
	var histories [][]step
	check(json.NewDecoder(os.Stdin).Decode(&histories))
	misfits := []int{}
	for _, steps := range histories {
		misfits = append(misfits, firstMisfit(steps))
	}
	check(json.NewEncoder(os.Stdout).Encode(misfits))
}

func firstMisfit(steps []step) int {
	var operations []porcupine.Operation
	for _, step := range steps {
		operations = append(operations, porcupine.Operation{
			Input: step, Call: int64(step.Call * 1000), Return: int64(step.Return * 1000),
		})
	}
	result, info := porcupine.CheckOperationsVerbose(register, operations, time.Minute)
	if result == porcupine.Ok {
		return -1
	}
	if result == porcupine.Unknown {
		panic("Cannot decide within a minute whether a history is linearizable")
	}
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	misfit := -1
	for index, step := range steps {
		if !slices.Contains(longest, index) && (misfit < 0 || step.Return < steps[misfit].Return) {
			misfit = index
		}
	}
	return misfit
}
