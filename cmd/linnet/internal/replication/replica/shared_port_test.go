package replica

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testcert"
)

const (
	proxyLine = "PROXY TCP4 192.0.2.1 192.0.2.2 1000 80\r\n"
	ownLogin  = "ops:0123456789abcdefghij"
	// nodeConfig has a shared port and an http listener. Neither is bound.
	nodeConfig = `
listeners:
  - {id: ws, protocol: ws, address: "127.0.0.1:1", proxy_protocol: true, proxy_trusted: [127.0.0.1/32]}
  - {id: http, protocol: http, address: "127.0.0.1:2", proxy_protocol: true}
admin: {address: "127.0.0.1:1", users: [{name: ops, password: 0123456789abcdefghij}]}
`
)

// testNode is an edge node without a leader. Its metrics are the client's address.
type testNode struct {
	gateway
	listeners *Listeners
	api       *followerAPI
}

func newTestNode(t *testing.T) *testNode {
	t.Helper()
	cfg, err := config.Parse("f", []byte(nodeConfig))
	if err != nil {
		t.Fatal(err)
	}
	cfg.DataDir = t.TempDir()
	n := &testNode{listeners: &Listeners{Config: cfg, Log: slog.New(slog.DiscardHandler)}}
	n.LogTo(n.listeners.Log)
	n.relay = &relay{
		ctx: t.Context(), log: n.log.Load, leader: func() (string, <-chan struct{}) { return "", nil },
		dialLeader: func(context.Context) (string, net.Conn, error) { return "", nil, errNoLink },
	}
	n.links, n.reloads = &uplinks{dialer: n.relay, node: fakeNode{quorum: true}, keeper: fakeNode{}.newKeeper()}, make(chan ReloadRequest)
	n.metrics = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.RemoteAddr) })
	n.api = newFollowerAPI(&n.gateway, nil, n.listeners)
	n.wg.Go(func() {
		select {
		case reply := <-n.reloads:
			reply.Reply(apitypes.Reloaded{Changed: []string{"reloaded"}}, nil)
		case <-t.Context().Done():
		}
	})
	t.Cleanup(func() {
		n.api.close()
		n.wg.Wait()
	})
	return n
}

// ask sends a request from a proxy's address. It returns the status and the body, or else the handler's error.
func (n *testNode) ask(listener, proxy, request, header string, secure *tls.Config) string {
	raw, here := net.Pipe()
	var handler sync.WaitGroup
	var refusal error
	handler.Go(func() {
		conn := &relayedConn{Conn: here, remote: addressOf("tcp", proxy+":1"), local: here.LocalAddr()}
		if l := n.listeners.Config.Listener(listener); l.Protocol == config.HTTP {
			refusal = newStatsPort(&n.gateway, n.listeners, l).handle(conn)
		} else {
			refusal = n.api.handleShared(l, conn)
		}
	})
	defer handler.Wait()
	defer raw.Close()
	_, _ = io.WriteString(raw, proxyLine) // on error the read fails
	client := raw
	if secure != nil {
		client = tls.Client(raw, secure)
	}
	_, _ = io.WriteString(client, request+" HTTP/1.1\r\nHost: localhost\r\n"+header+"\r\n")
	response, err := http.ReadResponse(bufio.NewReader(client), nil)
	if err != nil {
		handler.Wait()
		return fmt.Sprint("closed: ", errors.Join(refusal, err))
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

func TestPortsWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		basic := func(login string) string {
			return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(login)) + "\r\n"
		}
		for _, tt := range []struct{ listener, request, header, status, text string }{
			{"ws", "GET /healthz?live", "", "200", ""},
			{"ws", "GET /healthz", "", "503", "cannot reach"},
			{"ws", "GET /readyz", "", "503", "cannot reach"},
			{"ws", "GET /metrics?scope=node", basic(ownLogin), "200", "192.0.2.1:1000"},
			{"ws", "GET /metrics", basic(ownLogin), "503", "cannot reach"},
			{"ws", "POST /api/v1/reload", basic(ownLogin), "200", "reloaded"},
			{"ws", "GET /metrics?scope=node", "Authorization: Bearer any\r\n", "503", "admin.users"},
			{"ws", "POST /api/v1/reload", "", "401", "admin.users"},
			{"ws", "POST /api/v1/reload", basic("ops:wrong"), "401", "admin.users"},
			{"ws", "POST /api/v1/reload", basic("admin:any"), "503", "admin.users"},
			{"http", "GET /healthz?live", "", "200", ""},
			{"http", "GET /healthz", "", "503", "cannot reach"},
			{"http", "GET /readyz", "", "503", "cannot reach"},
			{"http", "GET /", "", "503", "cannot reach"},
		} {
			began := time.Now()
			got := n.ask(tt.listener, "127.0.0.1", tt.request, tt.header, nil)
			if !strings.HasPrefix(got, tt.status) || !strings.Contains(got, tt.text) || time.Since(began) >= time.Second {
				t.Errorf("%+v: got %q after %s", tt, got, time.Since(began))
			}
		}
		if got := n.ask("ws", "127.0.0.2", "GET /healthz?live", "", nil); !strings.Contains(got, "not a trusted proxy") {
			t.Errorf("from an untrusted proxy: got %q", got)
		}
		n.links.lostAt = time.Now()
		for _, listener := range []string{"ws", "http"} {
			if got := n.ask(listener, "127.0.0.1", "GET /healthz", "", nil); got != "200 " {
				t.Errorf("%s during an election: got %q", listener, got)
			}
		}
	})
}

func TestHTTPSListenerWithoutLeader(t *testing.T) {
	t.Parallel()
	n, ca := newTestNode(t), testcert.Authority("ca")
	files := &n.listeners.Config.Listener("http").TLS
	files.CertFile, files.KeyFile = ca.Issue(testcert.ForHosts("localhost")).Write(t.TempDir(), "node")
	if got := n.ask("http", "127.0.0.1", "GET /healthz?live", "", &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost"}); got != "200 " {
		t.Errorf("got %q", got)
	}
}

func TestDrainingSharedPortRefusesWebSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.relay.dialLeader = func(context.Context) (string, net.Conn, error) { // it responds with the PROXY header that it got
			here, leader := net.Pipe()
			n.wg.Go(func() {
				defer leader.Close()
				if _, _, err := ReadRelayHeader(leader); err != nil {
					return
				}
				in := bufio.NewReader(leader)
				first, _ := in.ReadString('\n')
				if _, err := http.ReadRequest(in); err == nil {
					_, _ = fmt.Fprintf(leader, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(first), first)
				}
			})
			return "leader", here, nil
		}
		const upgrade, relayed = "Connection: Upgrade\r\nUpgrade: websocket\r\n", "200 " + proxyLine
		for _, tt := range []struct {
			draining                        bool
			listener, request, header, want string
		}{
			{false, "ws", "GET /mqtt", upgrade, relayed},
			{false, "http", "GET /readyz", "", relayed},
			{true, "ws", "GET /mqtt", upgrade, "closed: " + errDraining.Error()},
			{true, "ws", "GET /healthz", "", relayed},
			{true, "ws", "GET /api/v1/clients", "", relayed},
			{true, "http", "GET /readyz", "", "503 " + errDraining.Error()},
		} {
			n.links.draining.Store(tt.draining)
			if got := n.ask(tt.listener, "127.0.0.1", tt.request, tt.header, nil); !strings.HasPrefix(got, tt.want) {
				t.Errorf("%+v: got %q", tt, got)
			}
		}
	})
}

func TestHealthChecksDoNotDependOnTheLeader(t *testing.T) {
	for name, lead := range map[string]func(net.Conn){
		"hangs": func(conn net.Conn) { io.Copy(io.Discard, conn) },
		"stops": func(conn net.Conn) { ReadRelayHeader(conn) },
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode(t)
			n.relay.dialLeader = func(context.Context) (string, net.Conn, error) {
				here, leader := net.Pipe()
				n.wg.Go(func() { lead(leader); leader.Close() })
				return "leader", here, nil
			}
			n.links.lostAt = time.Now()
			for _, listener := range []string{"ws", "http"} {
				began := time.Now()
				if got := n.ask(listener, "127.0.0.1", "GET /healthz", "", nil); got != "200 " || time.Since(began) >= time.Second {
					t.Errorf("the leader %s: %s responds with %q after %s", name, listener, got, time.Since(began))
				}
			}
		})
	}
}
