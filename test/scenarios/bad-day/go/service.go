package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

func init() { commands["service"] = serve }

// serve runs two services that register once with the agent of their host: "web" always lives, and
// "batch" lives and dies in turn. It also records where that agent finds both, by HTTP and by DNS.
// The argument is the kind of the check of "batch": ttl or http.
func serve(args []string) {
	var isAlive atomic.Bool
	go func() {
		check(http.ListenAndServe("127.0.0.1:8080", http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
			if request.URL.Path == "/batch" && !isAlive.Load() {
				response.WriteHeader(http.StatusInternalServerError)
			}
		})))
	}()
	registerOnce(`{"Name": "web", "Port": 8080,
		"Check": {"HTTP": "http://127.0.0.1:8080/", "Interval": "10s", "Status": "passing"}}`)
	checks := map[string]string{"ttl": `{"TTL": "8s"}`, "http": `{"HTTP": "http://127.0.0.1:8080/batch", "Interval": "5s"}`}
	registerOnce(`{"Name": "batch", "Port": 8080, "Check": ` + checks[args[0]] + `}`)
	go watchPassing("web")
	go watchPassing("batch")
	go func() {
		for ; ; time.Sleep(2 * time.Second) {
			dig("web")
			dig("batch")
		}
	}()
	for {
		isAlive.Store(!isAlive.Load())
		record("health", fields{"isAlive": isAlive.Load()}, nil)
		for range 30 + rand.IntN(15) {
			if isAlive.Load() && args[0] == "ttl" {
				// Not waited for, so that a slow response does not make the service late.
				go askAgent("PUT", "agent/check/pass/service:batch", "")
			}
			time.Sleep(time.Second)
		}
	}
}

func registerOnce(registration string) {
	for ; ; time.Sleep(pace) {
		_, _, err := askAgent("PUT", "agent/service/register", registration)
		if err == nil {
			return
		}
		log.Print(err)
	}
}

// watchPassing follows a service with blocking queries, and so sees every list that the agent has had.
func watchPassing(service string) {
	for index := ""; ; {
		body, header, err := askAgent("GET", "health/service/"+service+"?passing&wait=2s&index="+index, "")
		var instances []struct{ Node struct{ Address string } }
		if err == nil {
			index, err = header.Get("X-Consul-Index"), json.Unmarshal(body, &instances)
		}
		addresses := []string{}
		for _, instance := range instances {
			addresses = append(addresses, instance.Node.Address)
		}
		record("offered", fields{"by": "watch", "service": service, "addresses": addresses}, err)
		if err != nil {
			time.Sleep(2 * pace)
		}
	}
}

func dig(service string) {
	output, err := exec.Command("dig", "@127.0.0.1", "-p8600", "+tries=1", "+time=2", "+noall", "+comments", "+answer", service+".service.consul").Output()
	if err == nil && !regexp.MustCompile(`status: (NOERROR|NXDOMAIN)`).Match(output) {
		err = fmt.Errorf("%s", regexp.MustCompile(`status: \w+`).Find(output))
	}
	addresses := []string{}
	for _, found := range regexp.MustCompile(`IN\s+A\s+(\S+)`).FindAllSubmatch(output, -1) {
		addresses = append(addresses, string(found[1]))
	}
	record("offered", fields{"by": "dig", "service": service, "addresses": addresses}, err)
}

func askAgent(method, path, body string) ([]byte, http.Header, error) {
	request := must(http.NewRequest(method, "http://127.0.0.1:8500/v1/"+path, strings.NewReader(body)))
	request.Header.Set("X-Consul-Token", os.Getenv("CONSUL_HTTP_TOKEN"))
	response, err := (&http.Client{Timeout: 3 * callTimeout}).Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return text, response.Header, err
}
