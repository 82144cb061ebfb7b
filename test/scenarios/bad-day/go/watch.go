package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func init() { commands["watch"] = watch }

// watch follows a prefix from the first revision on, and resumes when a member ends the watch.
func watch(args []string) {
	client, next := connect(endpoints...), int64(1)
	for ; ; time.Sleep(pace) {
		ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
		for response := range client.Watch(ctx, args[0], clientv3.WithPrefix(), clientv3.WithRev(next)) {
			if response.CompactRevision != 0 {
				next = response.CompactRevision
				record("compacted", fields{"revision": next}, nil)
			} else if response.Err() != nil {
				record("ended", fields{}, response.Err())
			}
			for _, event := range response.Events {
				pair := event.Kv
				next = pair.ModRevision + 1
				record("event", fields{"key": string(pair.Key), "value": string(pair.Value), "revision": pair.ModRevision}, nil)
			}
		}
		cancel()
	}
}
