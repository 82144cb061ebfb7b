package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func init() {
	commands["registers"] = func(args []string) {
		for index, member := range args[1:] {
			go useRegisters(endpoints[index], args[0], member)
		}
		select {}
	}
}

// useRegisters reads and writes a few keys at one member. No value is written twice.
func useRegisters(endpoint, host, member string) {
	client := connect(endpoint)
	type pair struct{ key, value string }
	var lastRead atomic.Pointer[pair]
	go func() {
		for ; ; time.Sleep(2*pace + rand.N(2*pace)) {
			key := anyRegister()
			read := fields{"member": member, "key": key, "call": now()}
			got, err := call(func(ctx context.Context) (*clientv3.GetResponse, error) {
				return client.Get(ctx, key)
			})
			if err == nil {
				read["revision"], read["found"] = got.Header.Revision, valueOf(got)
				lastRead.Store(&pair{key, valueOf(got)})
			}
			record("read", read, err)
		}
	}()
	for turn := 0; ; turn++ {
		key, value := anyRegister(), fmt.Sprintf("%s-%s-%d", host, member, turn)
		write := fields{"member": member, "key": key, "value": value, "call": now()}
		if last := lastRead.Load(); turn%2 == 0 && last != nil && last.value != "" {
			write["key"] = last.key
			record("write", write, swap(client, last.key, last.value, value, write))
		} else {
			record("write", write, put(client, key, value, write))
		}
		time.Sleep(2*pace + rand.N(2*pace))
	}
}

func anyRegister() string { return fmt.Sprintf("day/registers/%d", rand.IntN(5)) }

func put(client *clientv3.Client, key, value string, seen fields) error {
	done, err := call(func(ctx context.Context) (*clientv3.PutResponse, error) {
		return client.Put(ctx, key, value)
	})
	if err == nil {
		seen["revision"] = done.Header.Revision
	}
	return err
}

func swap(client *clientv3.Client, key, expected, value string, seen fields) error {
	seen["expected"] = expected
	done, err := call(func(ctx context.Context) (*clientv3.TxnResponse, error) {
		isExpected := clientv3.Compare(clientv3.Value(key), "=", expected)
		return client.Txn(ctx).If(isExpected).Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit()
	})
	if err != nil {
		return err
	}
	seen["revision"] = done.Header.Revision
	if !done.Succeeded {
		seen["found"] = valueOf((*clientv3.GetResponse)(done.Responses[0].GetResponseRange()))
	}
	return nil
}

func valueOf(got *clientv3.GetResponse) string {
	if len(got.Kvs) == 0 {
		return ""
	}
	return string(got.Kvs[0].Value)
}
