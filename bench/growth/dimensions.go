//go:build linux

package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
)

// dimension is something that users can have many of, such as rules or sessions.
type dimension struct {
	name   string
	usual  int
	config func(dir string, n int) (yaml string, err error) // may be nil
	use    func(socket string, n int) error                 // may be nil
}

var dimensions = []dimension{
	{"users", 3000, file("access: {ledger_file: %s}\n", "users:\n", "  user%d: {password: secret, acl: {\"own/%[1]d/#\": 3}}\n"), nil},
	{"ACL rules of a client", 10000, file("access: {acl_file: %s, anonymous: everybody}\n", "allow clientid * 3 t\n", "allow clientid c 3 own/%d/#\n"), publish("own/%d/t")},
	{"rules", 100, list("rules", "{name: r%d, filters: [never/%[1]d], when: payload.a > 1, to: [{publish: other}]}"), nil},
	{"bridges", 100, list("bridges", "{name: b%d, filters: [never/%[1]d], file: {directory: DIR}}"), nil},
	{"webhooks", 100, func(dir string, n int) (string, error) {
		taker := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) // runs until the process exits
		return list("webhooks", "{url: '"+taker.URL+"/%d', events: [published], filters: [own/%[1]d]}")(dir, n)
	}, publish("own/%d")},
	{"bans", 3000, stored("bans.json", `{"bans": [`, `{"client_id": "bad%d"}`, "]}"), clients(packets.Connect{CleanStart: true}, "", false)},
	{"API keys", 100, stored("api-keys.json", "[", `{"id": "k%d", "name": "k", "scopes": ["metrics"], "sha256": "`+fmt.Sprintf("%x", sha256.Sum256([]byte("secret")))+`"}`, "]"), logIn("linnet_k%d_secret")},
	{"listeners", 20, func(dir string, n int) (string, error) {
		return lines("  - {protocol: unix, address: "+dir+"/l%d}\n", n), nil // listeners is the last key of the configuration
	}, nil},
	{"clients", 500, nil, clients(packets.Connect{CleanStart: true}, "", true)},
	{"sessions", 1000, nil, clients(durable, "own/%d", false)},
	{"subscriptions of a client", 3000, nil, subscribe("own/%d")},
	{"filters with wildcards", 3000, nil, subscribe("own/+/%d/#")},
	{"retained messages", 3000, nil, publish("own/%d", retained)},
	{"queued messages", 3000, nil, func(socket string, n int) error {
		if err := clients(durable, "own/#", false)(socket, 1); err != nil {
			return err
		}
		return publish("own/%d")(socket, n)
	}},
	{"offline shared subscribers", 500, nil, func(socket string, n int) error {
		if err := clients(durable, "$share/g/own/#", false)(socket, n); err != nil {
			return err
		}
		return publish("own/%d")(socket, n)
	}},
	{"topic levels", 20, nil, func(socket string, n int) error {
		return publish(strings.Repeat("a/", n)+"%d")(socket, 3000)
	}},
}

func lines(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// list generates a list in the configuration.
func list(key, entry string) func(string, int) (string, error) {
	return func(dir string, n int) (string, error) {
		return key + ":\n" + lines("  - "+strings.ReplaceAll(entry, "DIR", dir)+"\n", n), nil
	}
}

// file generates a file that the configuration refers to.
func file(config, head, line string) func(string, int) (string, error) {
	return func(dir string, n int) (string, error) {
		path := filepath.Join(dir, "file")
		return fmt.Sprintf(config, path), os.WriteFile(path, []byte(head+lines(line, n)), 0o600)
	}
}

// stored generates a file in the data directory.
func stored(name, head, entry, foot string) func(string, int) (string, error) {
	return func(dir string, n int) (string, error) {
		entries := strings.TrimSuffix(lines(entry+",\n", n), ",\n")
		return "", os.WriteFile(filepath.Join(dir, "data", name), []byte(head+entries+foot), 0o600)
	}
}

// logIn sends a health request with each of n API keys.
func logIn(token string) func(string, int) error {
	return func(socket string, n int) error {
		url, err := apiURL(socket)
		for i := 0; i < n && err == nil; i++ {
			err = health(url, fmt.Sprintf(token, i))
		}
		return err
	}
}

func health(url, token string) error {
	request, err := http.NewRequest(http.MethodGet, url+"/api/v1/health", http.NoBody) //nolint:noctx // the broker ends in time
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		err = errors.New(response.Status)
	}
	return errors.Join(err, response.Body.Close())
}

var durable = packets.Connect{Properties: packets.Properties{SessionExpiryInterval: 3600}}

func connect(socket, clientID string, pk packets.Connect) (*rawclient.Conn, error) {
	pk.Version, pk.ClientID = packets.V5, clientID
	return rawclient.Dial(context.Background(), "unix", socket, &pk)
}

// clients connects n clients, each with a subscription if there is a filter.
func clients(pk packets.Connect, filter string, stay bool) func(string, int) error {
	return func(socket string, n int) error {
		for i := range n {
			p, err := connect(socket, fmt.Sprint("client", i), pk)
			if err == nil && filter != "" {
				err = p.Request(subscription(filter, i))
			}
			if err != nil {
				return err
			}
			if stay {
				defer p.Close()
			} else {
				p.Close()
			}
		}
		return nil
	}
}

func subscription(filter string, i int) *packets.Subscribe {
	if strings.Contains(filter, "%") {
		filter = fmt.Sprintf(filter, i)
	}
	return &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: filter, QoS: 1}}}
}

// subscribe has one client make n subscriptions.
func subscribe(filter string) func(string, int) error {
	return func(socket string, n int) error {
		p, err := connect(socket, "c", durable)
		if err != nil {
			return err
		}
		defer p.Close()
		for i := range n {
			if err := p.Request(subscription(filter, i)); err != nil {
				return err
			}
		}
		return nil
	}
}

func retained(pk *packets.Publish) { pk.Retain = true }

// publish has one client publish n messages of QoS 1.
func publish(topic string, change ...func(*packets.Publish)) func(string, int) error {
	return func(socket string, n int) error {
		p, err := connect(socket, "c", packets.Connect{CleanStart: true})
		if err != nil {
			return err
		}
		defer p.Close()
		for i := range n {
			pk := &packets.Publish{Topic: fmt.Sprintf(topic, i), Payload: []byte("21.5"), QoS: 1, PacketID: 1}
			for _, f := range change {
				f(pk)
			}
			if err := p.Request(pk); err != nil {
				return err
			}
		}
		return nil
	}
}
