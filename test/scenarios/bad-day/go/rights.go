// Two callers try all the time to do more than they may: the user "guest", and one without a name.
package main

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func init() { commands["rights"] = tryRights }

// An attempt is "granted", "denied" for want of a right, or has "failed" for any other reason.
type attempt struct {
	caller, what string
	isAllowed    bool
	do           func() (outcome, detail string)
}

const may, mayNot = true, false

// tryRights takes the guest's login, and then targets as member=URL, agent=URL or aggregator=URL.
func tryRights(args []string) {
	for _, target := range args[1:] {
		switch kind, url, _ := strings.Cut(target, "="); kind {
		case "member":
			go repeat(url, grpcAttempts(url))
			go repeat(url, jsonAttempts(url, args[0]))
		case "agent":
			go repeat(url, agentAttempts(url, args[0]))
		default:
			go repeat(url, aggregatorAttempts(url, args[0]))
		}
	}
	select {}
}

func repeat(url string, attempts []attempt) {
	for {
		for _, each := range attempts {
			outcome, detail := each.do()
			record(outcome, fields{
				"target": url, "caller": each.caller, "what": each.what, "isAllowed": each.isAllowed,
				"detail": fmt.Sprintf("%.160s", detail),
			}, nil)
			time.Sleep(pace)
		}
	}
}

// grpcAttempts does without etcd's client, which would wait and retry.
func grpcAttempts(url string) []attempt {
	connection := must(grpc.NewClient(strings.TrimPrefix(url, "https://"), withPresentFiles(), quickRetries))
	try := func(isAllowed bool, method string, request, response any) attempt {
		return attempt{"guest", method, isAllowed, func() (string, string) {
			ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
			defer cancel()
			switch err := connection.Invoke(ctx, "/etcdserverpb."+method, request, response); status.Code(err) {
			case codes.OK:
				return "granted", ""
			case codes.PermissionDenied:
				return "denied", err.Error()
			default:
				return "failed", err.Error()
			}
		}}
	}
	everything := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte{0}, RangeEnd: []byte{0}}
	return []attempt{
		try(may, "KV/Put", &pb.PutRequest{Key: []byte("guest/own")}, &pb.PutResponse{}),
		try(mayNot, "KV/Put", &pb.PutRequest{Key: []byte("foreign")}, &pb.PutResponse{}),
		try(mayNot, "KV/Range", &pb.RangeRequest{Key: []byte("day/registers/0")}, &pb.RangeResponse{}),
		try(mayNot, "Auth/UserList", &pb.AuthUserListRequest{}, &pb.AuthUserListResponse{}),
		try(mayNot, "Auth/RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: "guest", Perm: everything}, &pb.AuthRoleGrantPermissionResponse{}),
	}
}

// jsonAttempts needs a token for the guest: over HTTP a certificate admits a caller, but names nobody.
func jsonAttempts(url, login string) []attempt {
	name, password, _ := strings.Cut(login, ":")
	admitted := newClient(true)
	guest, nobody := caller{"guest", url, admitted, http.Header{}}, caller{"anonymous", url, admitted, nil}
	outsider := caller{"anonymous without a certificate", url, newClient(false), nil}
	keyOf := func(key string) string {
		return fmt.Sprintf(`{"key": %q}`, base64.StdEncoding.EncodeToString([]byte(key)))
	}
	own := guest.try(may, "POST /v3/kv/put", keyOf("guest/own"))
	put := own.do
	own.do = func() (string, string) {
		if outcome, detail := put(); outcome == "granted" {
			return outcome, detail
		}
		var signedIn struct{ Token string }
		_, body := nobody.ask("POST /v3/auth/authenticate", fmt.Sprintf(`{"name": %q, "password": %q}`, name, password))
		if json.Unmarshal([]byte(body), &signedIn) == nil && signedIn.Token != "" {
			guest.header.Set("Authorization", signedIn.Token)
		}
		return put()
	}
	// The plan is one that no member has made, so a member without its guard would change nothing.
	const order = "POST /recovery?source=empty&plan=none"
	return []attempt{
		own,
		guest.try(mayNot, "POST /v3/kv/put", keyOf("foreign")),
		guest.try(mayNot, "GET /recovery", ""),
		guest.try(mayNot, order, ""),
		nobody.try(may, "GET /livez", ""),
		nobody.try(mayNot, "POST /v3/kv/put", keyOf("guest/own")),
		nobody.try(mayNot, "POST /v3/kv/range", keyOf("day/registers/0")),
		nobody.try(mayNot, order, ""),
		outsider.try(mayNot, "GET /recovery", ""),
	}
}

func agentAttempts(url, login string) []attempt {
	guest := caller{"guest", url, newClient(false), http.Header{"X-Consul-Token": {login}}}
	nobody := caller{"anonymous", url, guest.client, nil}
	attempts := []attempt{guest.try(may, "PUT /v1/kv/guest/own", "1"), nobody.try(may, "GET /v1/catalog/services", "")}
	for _, each := range []caller{guest, nobody} {
		attempts = append(attempts,
			each.try(mayNot, "PUT /v1/agent/service/register", `{"Name": "foreign"}`),
			each.try(mayNot, "PUT /v1/kv/foreign", "1"),
			each.try(mayNot, "GET /v1/kv/day/registers/0", ""),
			each.try(mayNot, "PUT /v1/acl/bootstrap", ""),
		)
	}
	return attempts
}

func aggregatorAttempts(url, login string) []attempt {
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte(login))
	guest := caller{"guest", url, newClient(true), http.Header{"Authorization": {basic}}}
	nobody := caller{"anonymous", url, guest.client, nil}
	const rules = "GET /api/v1/rules/namespaces"
	attempts := []attempt{guest.try(may, rules, ""), nobody.try(may, "GET /status", ""), nobody.try(mayNot, rules, "")}
	for _, each := range []caller{guest, nobody} {
		attempts = append(attempts,
			each.try(mayNot, "POST /api/v1/json/write", `{"tags": {"__name__": "foreign"}, "timestamp": "1", "value": 1}`),
			each.try(mayNot, "POST /r2/v1/namespaces", `{"id": "foreign"}`),
			each.try(mayNot, "GET /api/v1/state", ""),
			each.try(mayNot, "POST /resign", ""),
		)
	}
	return attempts
}

type caller struct {
	name, url string
	client    *http.Client
	header    http.Header
}

func newClient(hasCertificate bool) *http.Client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		config := tlsOfFiles()
		if !hasCertificate {
			config.GetClientCertificate = nil
		}
		return (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
	}
	return &http.Client{Timeout: callTimeout, Transport: &http.Transport{DialTLSContext: dial}}
}

func (who caller) try(isAllowed bool, what, body string) attempt {
	return attempt{who.name, what, isAllowed, func() (string, string) {
		code, text := who.ask(what, body)
		detail := fmt.Sprint(code, " ", text)
		switch {
		// A conflict is found only behind the guard.
		case code/100 == 2 || code == http.StatusConflict:
			return "granted", fmt.Sprint(code)
		case code == http.StatusUnauthorized || code == http.StatusForbidden,
			strings.Contains(text, "user name is empty"), strings.Contains(text, "certificate required"):
			return "denied", detail
		default:
			return "failed", detail
		}
	}}
}

// ask returns the status and the body, or 0 and why there is no response.
func (who caller) ask(what, body string) (int, string) {
	method, path, _ := strings.Cut(what, " ")
	request := must(http.NewRequest(method, who.url+path, strings.NewReader(body)))
	request.Header.Set("Content-Type", "application/json")
	for name, values := range who.header {
		request.Header[name] = values
	}
	response, err := who.client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}
