package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

func init() { commands["service"] = serve }

// serve is an instance of the service "web". It registers once with the agent of its host, and then
// keeps asking that agent on which nodes the service is healthy.
func serve([]string) {
	go func() {
		check(http.ListenAndServe("127.0.0.1:8080", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
	}()
	const registration = `{"Name": "web", "Port": 8080,
		"Check": {"HTTP": "http://127.0.0.1:8080/", "Interval": "10s", "Status": "passing"}}`
	for ; ; time.Sleep(pace) {
		_, err := askAgent("PUT", "agent/service/register", registration)
		if err == nil {
			break
		}
		log.Print(err)
	}
	record("registered", fields{}, nil)
	for ; ; time.Sleep(2 * pace) {
		body, err := askAgent("GET", "health/service/web?passing", "")
		var instances []struct{ Node struct{ Node string } }
		if err == nil {
			err = json.Unmarshal(body, &instances)
		}
		nodes := []string{}
		for _, instance := range instances {
			nodes = append(nodes, instance.Node.Node)
		}
		record("passing", fields{"nodes": nodes}, err)
	}
}

func askAgent(method, path, body string) ([]byte, error) {
	request := must(http.NewRequest(method, "http://127.0.0.1:8500/v1/"+path, strings.NewReader(body)))
	request.Header.Set("X-Consul-Token", os.Getenv("CONSUL_HTTP_TOKEN"))
	response, err := (&http.Client{Timeout: 3 * callTimeout}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return text, err
}
