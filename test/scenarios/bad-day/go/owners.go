// Owners of locks and leaderships. Each records "owns" for moments at which it is certain to own.
package main

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func init() {
	commands["own"] = own
	commands["own-by-etcdctl"] = ownByEtcdctl
	commands["job"] = job
}

// own takes turns with etcd's concurrency package. Arguments: lock or elect, the name, how long.
func own(args []string) {
	client := connect(endpoints...)
	for ; ; time.Sleep(pace) {
		if err := ownOnce(client, args[0], args[1], duration(args[2])); err != nil {
			record("failed", fields{}, err)
		}
	}
}

func ownOnce(client *clientv3.Client, verb, name string, turn time.Duration) error {
	lease, err := call(func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
		return client.Grant(ctx, 10)
	})
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID), concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	defer session.Close()
	ctx := clientv3.WithRequireLeader(session.Ctx())
	var owner interface{ Key() string }
	if verb == "lock" {
		mutex := concurrency.NewMutex(session, name)
		owner, err = mutex, mutex.Lock(ctx)
	} else {
		election := concurrency.NewElection(session, name)
		owner, err = election, election.Campaign(ctx, "go")
	}
	if err == nil {
		confirm(client, owner.Key(), turn)
	}
	return err
}

// ownByEtcdctl takes turns with `etcdctl lock` or `elect`, which print their key once they own.
// Arguments: lock or elect, the name, how long, and the path of etcdctl.
func ownByEtcdctl(args []string) {
	client := connect(endpoints...)
	for ; ; time.Sleep(pace) {
		command := exec.Command(args[3], args[0], args[1])
		if args[0] == "elect" {
			command.Args = append(command.Args, "etcdctl")
			if dismiss(client, args[1], "etcdctl") != nil {
				continue
			}
		}
		command.Stderr = os.Stderr
		output := must(command.StdoutPipe())
		check(command.Start())
		if key, err := bufio.NewReader(output).ReadString('\n'); err == nil {
			confirm(client, strings.TrimSpace(key), duration(args[2]))
		}
		_ = command.Process.Signal(os.Interrupt)
		// Without a store, etcdctl tries to unlock for ever.
		impatience := time.AfterFunc(callTimeout, func() { _ = command.Process.Kill() })
		_ = command.Wait()
		impatience.Stop()
	}
}

// dismiss deletes the keys that a candidate has left. `etcdctl elect` has a fixed TTL of a minute,
// which begins anew with each leader of the store, so on a bad day they would hardly ever expire.
func dismiss(client *clientv3.Client, name, candidate string) error {
	_, err := call(func(ctx context.Context) (*clientv3.GetResponse, error) {
		got, err := client.Get(ctx, name+"/", clientv3.WithPrefix())
		for at := 0; err == nil && at < len(got.Kvs); at++ {
			if string(got.Kvs[at].Value) == candidate {
				_, err = client.Delete(ctx, string(got.Kvs[at].Key))
			}
		}
		return got, err
	})
	return err
}

// confirm reads an owner's key again and again. etcd's clients learn late that a lease has ended,
// so they count as owners only up to the start of a read that still finds the key.
func confirm(client *clientv3.Client, key string, turn time.Duration) {
	for end := time.Now().Add(turn); time.Now().Before(end); time.Sleep(pace) {
		at := now()
		got, err := call(func(ctx context.Context) (*clientv3.GetResponse, error) {
			return client.Get(ctx, key)
		})
		if err == nil && len(got.Kvs) == 0 {
			return
		}
		if err == nil {
			record("owns", fields{"at": at, "token": got.Kvs[0].CreateRevision}, nil)
		}
	}
}

// job is the command of `quoratectl lock`, which promises that it runs only while the lock is held.
// Arguments: how long, and the milliseconds that quoratectl has for a renewal.
func job(args []string) {
	token := must(strconv.Atoi(os.Getenv("FENCING_TOKEN")))
	stop, end := make(chan os.Signal, 1), time.After(duration(args[0]))
	signal.Notify(stop, syscall.SIGTERM)
	for {
		record("owns", fields{"token": token}, nil)
		select {
		case <-stop:
			record("gave-up", fields{"triedMillis": must(strconv.Atoi(args[1])), "reason": "SIGTERM"}, nil)
			return
		case <-end:
			return
		case <-time.After(pace):
		}
	}
}
