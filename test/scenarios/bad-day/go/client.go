package main

import (
	"context"
	"crypto/tls"
	"log"
	"net"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
)

const callTimeout = 4 * time.Second

// The pause between two calls of a witness.
const pace = 250 * time.Millisecond

var endpoints = strings.Split(os.Getenv("ETCDCTL_ENDPOINTS"), ",")

// By default gRPC waits up to two minutes between attempts, and would miss that a member is back.
var quickRetries = grpc.WithConnectParams(grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: pace, Multiplier: 1.5, MaxDelay: time.Second},
	MinConnectTimeout: callTimeout,
})

// tlsOfFiles reads the files that etcdctl's variables name.
func tlsOfFiles() *tls.Config {
	files := transport.TLSInfo{
		TrustedCAFile: os.Getenv("ETCDCTL_CACERT"),
		CertFile:      os.Getenv("ETCDCTL_CERT"),
		KeyFile:       os.Getenv("ETCDCTL_KEY"),
	}
	return must(files.ClientConfig())
}

// presentFiles reads them for each connection, and so loads a folder that is handed out.
type presentFiles struct {
	credentials.TransportCredentials
}

func (presentFiles) ClientHandshake(ctx context.Context, name string, connection net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return credentials.NewTLS(tlsOfFiles()).ClientHandshake(ctx, name, connection)
}

func withPresentFiles() grpc.DialOption {
	return grpc.WithTransportCredentials(presentFiles{credentials.NewTLS(tlsOfFiles())})
}

// connect returns a client with etcdctl's variables. It tries until it has logged in.
func connect(endpoints ...string) *clientv3.Client {
	user, password, _ := strings.Cut(os.Getenv("ETCDCTL_USER"), ":")
	for ; ; time.Sleep(pace) {
		client, err := clientv3.New(clientv3.Config{
			Endpoints:            endpoints,
			TLS:                  tlsOfFiles(),
			Username:             user,
			Password:             password,
			DialTimeout:          2 * callTimeout,
			DialKeepAliveTime:    10 * time.Second,
			DialKeepAliveTimeout: callTimeout,
			DialOptions:          []grpc.DialOption{quickRetries, withPresentFiles()},
			Logger:               zap.NewNop(),
		})
		if err == nil {
			return client
		}
		log.Print(err)
	}
}

// call makes one call with a deadline. A member without a leader is asked to refuse it at once.
func call[T any](do func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	return do(clientv3.WithRequireLeader(ctx))
}
