// Measures for how long a starved member serves clients with passwords nothing after its restart.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

func init() { commands["sign-ins"] = signIns }

const signInClients = 30

// How long the play waits for each of its steps, and for the clients to be served again.
const signInPatience = 60 * time.Second

// signIns runs three members on loopback, and restarts the one that all clients use.
// Arguments: quorate or etcd, the number of users, the cores of each member from the restart on, and
// the first of six ports.
func signIns(args []string) {
	if len(args) != 4 {
		log.Fatal("Usage: bad-day sign-ins PROGRAM USERS CORES PORT")
	}
	users, cores := must(strconv.Atoi(args[1])), args[2]
	cluster := localCluster{args[0], must(os.MkdirTemp("", "sign-ins-")), must(strconv.Atoi(args[3]))}
	defer os.RemoveAll(cluster.folder)
	members := []*exec.Cmd{cluster.start(0), cluster.start(1), cluster.start(2)}
	defer func() {
		for _, member := range members {
			endMember(member, syscall.SIGKILL)
		}
	}()
	address := cluster.address(0)
	addUsers(address, users)
	isDown := make(chan struct{})
	served := make(chan time.Time, signInClients)
	for index := range signInClients {
		go writeUntilServed(signedInClient(address, fmt.Sprint("user", index%users)), isDown, served)
	}

	endMember(members[0], syscall.SIGTERM)
	close(isDown)
	started := time.Now()
	members[0] = cluster.start(0)
	for _, member := range members {
		go hold([]string{strconv.Itoa(member.Process.Pid), cores, "0s", "1s", "0s"})
	}
	persist(func() error {
		connection, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return connection.Close()
	})
	fmt.Printf("listens after %.1f s; ", time.Since(started).Seconds())
	printWaits(started, served)
}

type localCluster struct {
	program string
	folder  string
	port    int
}

// address returns one of the six addresses: three for clients, then three for peers.
func (c localCluster) address(index int) string { return fmt.Sprint("127.0.0.1:", c.port+index) }

func (c localCluster) start(index int) *exec.Cmd {
	var peers []string
	for each := range 3 {
		peers = append(peers, fmt.Sprintf("m%d=http://%s", each, c.address(3+each)))
	}
	client, peer := "http://"+c.address(index), "http://"+c.address(3+index)
	member := exec.Command(c.program,
		fmt.Sprint("--name=m", index), fmt.Sprintf("--data-dir=%s/m%d", c.folder, index),
		"--listen-client-urls="+client, "--advertise-client-urls="+client,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer,
		"--initial-cluster="+strings.Join(peers, ","))
	member.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(member.Start())
	return member
}

func endMember(member *exec.Cmd, signal syscall.Signal) {
	check(member.Process.Signal(signal))
	// The signal is its exit status.
	_ = member.Wait()
}

// persist repeats a step until it succeeds.
func persist(step func() error) {
	deadline := time.Now().Add(signInPatience)
	for err := step(); err != nil; err = step() {
		if time.Now().After(deadline) {
			log.Fatal(err)
		}
		time.Sleep(pace)
	}
}

func addUsers(address string, count int) {
	client := signedInClient(address, "")
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*signInPatience)
	defer cancel()
	persist(func() error {
		_, err := client.Put(ctx, "ready", "")
		return err
	})
	names := []string{"root"}
	for index := range count {
		names = append(names, fmt.Sprint("user", index))
	}
	must(client.RoleAdd(ctx, "root"))
	for _, name := range names {
		must(client.UserAdd(ctx, name, passwordOf(name)))
		must(client.UserGrantRole(ctx, name, "root"))
	}
	must(client.AuthEnable(ctx))
}

func passwordOf(user string) string { return "password of " + user }

// signedInClient returns an anonymous client if the user is empty.
func signedInClient(address, user string) (client *clientv3.Client) {
	persist(func() (err error) {
		client, err = clientv3.New(clientv3.Config{
			Endpoints:   []string{address},
			Username:    user,
			Password:    passwordOf(user),
			DialTimeout: 2 * callTimeout,
			DialOptions: []grpc.DialOption{quickRetries},
			Logger:      zap.NewNop(),
		})
		return err
	})
	return client
}

// writeUntilServed reports the first write that succeeds after the restart. It goes on writing
// once a second, as clients do that were served before the others.
func writeUntilServed(client *clientv3.Client, isDown <-chan struct{}, served chan<- time.Time) {
	<-isDown
	for put(client, "key", "value", fields{}) != nil {
		time.Sleep(pace)
	}
	served <- time.Now()
	for range time.Tick(time.Second) {
		_ = put(client, "key", "value", fields{})
	}
}

func printWaits(started time.Time, served <-chan time.Time) {
	var waits []float64
	timeout := time.After(time.Until(started.Add(signInPatience)))
	for isOver := false; !isOver && len(waits) < signInClients; {
		select {
		case at := <-served:
			waits = append(waits, at.Sub(started).Seconds())
		case <-timeout:
			isOver = true
		}
	}
	fmt.Printf("%d of %d clients are served within %.0f s", len(waits), signInClients, signInPatience.Seconds())
	if len(waits) > 0 {
		fmt.Printf(", the first after %.1f s and the last after %.1f s", slices.Min(waits), slices.Max(waits))
	}
	fmt.Println()
}
