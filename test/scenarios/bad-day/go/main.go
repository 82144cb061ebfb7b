// The parts of the bad day that are written in Go: witnesses on etcd's own client, the checker of
// linearizability, and the router. Each file adds its commands to the table.
package main

import (
	"encoding/json"
	"log"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

var commands = map[string]func(args []string){}

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		log.Fatalf("Cannot run %q: there is no such command", os.Args[1:])
	}
	commands[os.Args[1]](os.Args[2:])
}

type fields map[string]any

var beginMillis, _ = strconv.ParseFloat(os.Getenv("BAD_DAY_BEGIN"), 64)

// now returns the milliseconds since the day began, on the clock that all processes share.
func now() float64 {
	var clock unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_MONOTONIC, &clock))
	return float64(clock.Nano()/1000-int64(beginMillis*1000)) / 1000
}

// record writes a line for the journal. Its time is the present, unless the fields have one.
func record(kind string, seen fields, err error) {
	seen["kind"] = kind
	if seen["at"] == nil {
		seen["at"] = now()
	}
	if err != nil {
		seen["error"] = err.Error()
	}
	check(json.NewEncoder(os.Stdout).Encode(seen))
}

func duration(text string) time.Duration { return must(time.ParseDuration(text)) }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
