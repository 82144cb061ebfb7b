package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func init() {
	commands["leases"] = func(args []string) {
		client := connect(endpoints...)
		for range 3 {
			go renewLate(client, duration(args[0]))
		}
		select {}
	}
}

// renewLate renews leases around the end of their TTL, some in time and some too late.
func renewLate(client *clientv3.Client, ttl time.Duration) {
	for ; ; time.Sleep(pace) {
		sent := now()
		lease, err := call(func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
			return client.Grant(ctx, int64(ttl.Seconds()))
		})
		if err != nil {
			continue
		}
		id := fmt.Sprintf("%x", lease.ID)
		record("renewed", fields{"lease": id, "call": sent}, nil)
		for !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			if err == nil {
				time.Sleep(ttl/4 + rand.N(ttl*4/5))
			}
			time.Sleep(pace)
			sent = now()
			_, err = call(func(ctx context.Context) (*clientv3.LeaseKeepAliveResponse, error) {
				return client.KeepAliveOnce(ctx, lease.ID)
			})
			if err == nil {
				record("renewed", fields{"lease": id, "call": sent}, nil)
			}
		}
		record("expired", fields{"lease": id}, nil)
	}
}
