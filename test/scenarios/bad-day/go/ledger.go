package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func init() { commands["ledger"] = keepLedger }

// keepLedger writes numbered keys that nobody changes or deletes, and lists them now and then.
func keepLedger(args []string) {
	client, prefix := connect(endpoints...), "day/ledger/"+args[0]+"/"
	for number := 0; ; number++ {
		entry := fields{"number": number, "call": now()}
		record("entry", entry, put(client, fmt.Sprint(prefix, number), "", entry))
		// The client asks the members in turn. With eight calls in a round, the lists meet each of
		// three or five members, and not always the same one.
		if number%7 == 6 {
			audit := fields{"call": now()}
			got, err := call(func(ctx context.Context) (*clientv3.GetResponse, error) {
				return client.Get(ctx, prefix, clientv3.WithPrefix())
			})
			if err == nil {
				audit["revision"], audit["absent"] = got.Header.Revision, absentFrom(got, prefix, number)
			}
			record("audit", audit, err)
		}
		time.Sleep(pace)
	}
}

func absentFrom(got *clientv3.GetResponse, prefix string, last int) []int {
	present, absent := map[string]bool{}, []int{}
	for _, pair := range got.Kvs {
		present[string(pair.Key)] = true
	}
	for number := 0; number <= last; number++ {
		if !present[fmt.Sprint(prefix, number)] {
			absent = append(absent, number)
		}
	}
	return absent
}
