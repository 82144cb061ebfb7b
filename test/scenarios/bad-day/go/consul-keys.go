// Witnesses of keys and locks behind Consul's API. They use the agent of their host.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	consul "github.com/hashicorp/consul/api"
)

func init() {
	commands["consul-keys"] = useConsulKeys
	commands["consul-lock"] = takeTurnsByConsulLock
	commands["consul-job"] = consulJob
}

// useConsulKeys reads and writes a few keys. Argument: the host.
func useConsulKeys(args []string) {
	kv := must(consul.NewClient(consul.DefaultConfig())).KV()
	var lastRead atomic.Pointer[consul.KVPair]
	anyKey := func() string { return fmt.Sprintf("day/registers/%d", rand.IntN(3)) }
	go func() {
		for turn := 0; ; turn++ {
			key, options := anyKey(), &consul.QueryOptions{}
			if last := lastRead.Load(); turn%2 == 0 && last != nil {
				key, options.WaitIndex, options.WaitTime = last.Key, last.ModifyIndex, 2*pace
			}
			read := fields{"key": key, "call": now()}
			pair, _, err := kv.Get(key, options)
			if pair != nil {
				read["found"] = string(pair.Value)
				lastRead.Store(pair)
			} else if err == nil {
				read["found"] = ""
			}
			record("read", read, err)
			time.Sleep(pace + rand.N(pace))
		}
	}()
	for turn := 0; ; turn++ {
		time.Sleep(2*pace + rand.N(2*pace))
		pair := &consul.KVPair{Key: anyKey(), Value: fmt.Appendf(nil, "%s-%d", args[0], turn)}
		last, write, kind := lastRead.Load(), fields{"call": now()}, "write"
		var err error
		if last != nil && turn%3 == 0 {
			pair.Key, pair.ModifyIndex = last.Key, last.ModifyIndex
			write["expected"] = string(last.Value)
			var isWritten bool
			if isWritten, _, err = kv.CAS(pair, nil); err == nil && !isWritten {
				kind = "refused"
			}
		} else {
			if last != nil && turn%3 == 1 {
				// To a member that lags, this looks like no change.
				pair.Key, pair.Value, write["isRepeat"] = last.Key, last.Value, true
			}
			_, err = kv.Put(pair, nil)
		}
		write["key"], write["value"] = pair.Key, string(pair.Value)
		record(kind, write, err)
	}
}

// takeTurnsByConsulLock runs `consul lock` again and again. Arguments: the host, and the path of consul.
func takeTurnsByConsulLock(args []string) {
	sessions := must(consul.NewClient(consul.DefaultConfig())).Session()
	for ; ; time.Sleep(4 * pace) {
		// A session that the last run has left gets its whole TTL again from each new leader of the
		// store, so on a bad day it would hardly ever end.
		left, _, err := sessions.Node(args[0], nil)
		for at := 0; err == nil && at < len(left); at++ {
			_, err = sessions.Destroy(left[at].ID, nil)
		}
		if err == nil {
			command := exec.Command(args[1], "lock", "-shell=false", "day/job", os.Args[0], "consul-job")
			command.Stdout, command.Stderr = os.Stdout, os.Stderr
			err = command.Run()
		}
		if err != nil {
			log.Print(err)
		}
	}
}

// consulJob records that it runs. Most jobs are short; some are long enough to outlast a lock delay.
func consulJob([]string) {
	length := 2 * time.Second
	if rand.IntN(3) == 0 {
		length = 45 * time.Second
	}
	began, stop, end := now(), make(chan os.Signal, 1), time.After(length)
	signal.Notify(stop, syscall.SIGTERM)
	for {
		record("runs", fields{"began": began}, nil)
		select {
		case <-stop:
			record("stopped", fields{"began": began}, nil)
			return
		case <-end:
			return
		case <-time.After(pace):
		}
	}
}
