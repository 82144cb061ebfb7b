// The clients of an ordinary day. Each gets its part of the plan as one argument in JSON.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

type part struct {
	Key, Fault                                                   string
	Reads, Writes, PerSecond, DeadlineSeconds                    float64
	Keys, ValueBytes, Workers, TtlSeconds, PauseMillis, ListKeys int
	BytesPerSecond                                               int
	SharesConnection                                             bool
}

func init() {
	for name, run := range map[string]func(part){
		"fill": fill, "ask": ask, "batch": batch, "keep-lock": keepLock, "observe": observe,
		"instance": instance, "misconfigured": misconfigured, "back-up": backUp, "read-slowly": readSlowly,
	} {
		commands[name] = func(args []string) {
			var given part
			check(json.Unmarshal([]byte(args[0]), &given))
			run(given)
		}
	}
}

// connectAsUsual returns a client with default settings.
func connectAsUsual() *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: tlsOfFiles(), Logger: zap.NewNop()}))
}

// atRate begins an action so often in a second, whether or not the last one has ended.
func atRate(perSecond float64, action func()) {
	for range time.Tick(millis(1000 / perSecond)) {
		go action()
	}
}

func numbered(prefix string, number int) string { return fmt.Sprintf("%s%05d", prefix, number) }

// list reads a page of filled keys, which begins at any of the first hundred.
func list(ctx context.Context, client *clientv3.Client, prefix string, count int) error {
	first := rand.IntN(100)
	_, err := client.Get(ctx, numbered(prefix, first), clientv3.WithRange(numbered(prefix, first+count)))
	return err
}

// fill writes the keys for pages of some size.
func fill(given part) {
	client := connectAsUsual()
	for first := 0; first < given.Keys+100; first += 100 {
		var puts []clientv3.Op
		for number := range 100 {
			puts = append(puts, clientv3.OpPut(numbered(given.Key, first+number), strings.Repeat("x", given.ValueBytes)))
		}
		must(client.Txn(context.Background()).Then(puts...).Commit())
	}
}

// ask is a modest client: it lists and writes at fixed rates, and records how each request ends.
func ask(given part) {
	client := connectAsUsual()
	request := func(kind string, do func(context.Context) error) func() {
		return func() {
			ctx, cancel := context.WithTimeout(context.Background(), millis(1000*given.DeadlineSeconds))
			defer cancel()
			began := now()
			err := do(ctx)
			record(kind, fields{"call": began}, err)
		}
	}
	if given.Reads > 0 {
		go atRate(given.Reads, request("reads", func(ctx context.Context) error {
			return list(ctx, client, "day/small/", given.ListKeys)
		}))
	}
	atRate(given.Writes, request("writes", func(ctx context.Context) error {
		_, err := client.Put(ctx, given.Key, "value")
		return err
	}))
}

// batch has workers that list the filled keys again and again or, if there are none, write large values.
func batch(given part) {
	client, value := connectAsUsual(), strings.Repeat("x", given.ValueBytes)
	for worker := range given.Workers {
		if worker > 0 && !given.SharesConnection {
			client = connectAsUsual()
		}
		go func(client *clientv3.Client) {
			for ; ; time.Sleep(millis(float64(given.PauseMillis))) {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				var err error
				if given.Keys > 0 {
					err = list(ctx, client, given.Key, given.Keys)
				} else {
					_, err = client.Put(ctx, numbered(given.Key, worker), value)
				}
				cancel()
				record("works", fields{}, err)
				if err != nil {
					time.Sleep(pace)
				}
			}
		}(client)
	}
	select {}
}

// slowLink is a connection that receives only so many bytes in a second.
type slowLink struct {
	net.Conn
	bytesPerSecond int
}

func (link slowLink) Read(buffer []byte) (int, error) {
	count, err := link.Conn.Read(buffer)
	time.Sleep(time.Duration(count) * time.Second / time.Duration(link.bytesPerSecond))
	return count, err
}

// readSlowly has workers that list the filled keys again and again, each over a slow link of its own.
func readSlowly(given part) {
	dialer := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return slowLink{connection, given.BytesPerSecond}, err
	})
	config := clientv3.Config{Endpoints: endpoints, TLS: tlsOfFiles(), Logger: zap.NewNop(), DialOptions: []grpc.DialOption{dialer}}
	for range given.Workers {
		go func() {
			for client := must(clientv3.New(config)); ; time.Sleep(pace) {
				record("works", fields{}, list(context.Background(), client, given.Key, given.Keys))
			}
		}()
	}
	select {}
}

// keepLock takes a lock once, and records when its session tells it to give that up.
func keepLock(given part) {
	session := must(concurrency.NewSession(connectAsUsual(), concurrency.WithTTL(given.TtlSeconds)))
	check(concurrency.NewMutex(session, given.Key).Lock(context.Background()))
	record("holds", fields{}, nil)
	<-session.Done()
	record("gives up", fields{}, nil)
	time.Sleep(time.Hour)
}

// observe records the changes below a prefix as each member reports them.
func observe(given part) {
	for _, endpoint := range endpoints {
		go func() {
			client := connect(endpoint)
			for next := int64(1); ; time.Sleep(pace) {
				for response := range client.Watch(context.Background(), given.Key, clientv3.WithPrefix(), clientv3.WithRev(next)) {
					for _, event := range response.Events {
						record(event.Type.String(), fields{"key": string(event.Kv.Key)}, nil)
						next = event.Kv.ModRevision + 1
					}
				}
			}
		}()
	}
	select {}
}

// instance is a healthy instance of "web", and records which instances the agent of its host offers.
func instance(part) {
	go watchPassing("web")
	check(http.ListenAndServe("127.0.0.1:8080", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
}

// misconfigured tries again and again with credentials that cannot work.
func misconfigured(given part) {
	client := connectAsUsual()
	atRate(given.PerSecond, func() {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		if given.Fault == "a wrong password" {
			_, err := client.Authenticate(ctx, "witness-login", "outdated")
			record("tries", fields{}, err)
			return
		}
		address := strings.TrimPrefix(endpoints[rand.IntN(len(endpoints))], "https://")
		connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			defer connection.Close()
			if given.Fault == "handshakes that hang" {
				<-ctx.Done()
			} else {
				host, _, _ := net.SplitHostPort(address)
				err = tls.Client(connection, &tls.Config{ServerName: host, RootCAs: x509.NewCertPool()}).HandshakeContext(ctx)
			}
		}
		record("tries", fields{}, err)
	})
}

// backUp fetches one snapshot after the other.
func backUp(given part) {
	client := connectAsUsual()
	for ; ; time.Sleep(millis(float64(given.PauseMillis))) {
		snapshot, err := client.Snapshot(context.Background())
		if err == nil {
			_, err = io.Copy(io.Discard, snapshot)
			_ = snapshot.Close()
		}
		record("saves", fields{}, err)
	}
}
