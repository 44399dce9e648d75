package interop

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"testing"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// Clients of nginx on this machine come from a loopback address and may ask for localhost. They
// are no clients of this machine, for MQTT and for the management API.
func TestStrangersBehindNginx(t *testing.T) {
	path := need.Program(t, "nginx")
	for _, tt := range []struct {
		name, headers string
		trusted       []netip.Prefix
		direct        bool // clients without nginx are of this machine
	}{
		{"as it is by default", "", nil, false},
		{"with the client's Host", "proxy_set_header Host $http_host;", nil, false},
		{"trusted, since it names its clients", "proxy_set_header Host $http_host; proxy_set_header X-Forwarded-For $remote_addr;", []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			web, api := localOnly(t, tt.trusted)
			dir, address := t.TempDir(), testport.Address(t)
			startProxy(t, path, dir, fmt.Sprintf(`events {}
http {
	access_log off;
	server {
		listen %s;
		proxy_http_version 1.1;
		location / { proxy_pass http://%s; %s }
		location /mqtt { proxy_pass http://%s; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection upgrade; %s }
	}
}`, address, api, tt.headers, web, tt.headers), nginxArgs(dir))
			serves(t, func() (net.Conn, error) { return new(net.Dialer).DialContext(t.Context(), "tcp", address) })
			if mqtt, status := visit(t, address, address); mqtt != packets.ErrBadUsernameOrPassword || status != http.StatusUnauthorized {
				t.Errorf("through nginx: CONNACK with %v, status %d", mqtt, status)
			}
			if mqtt, status := visit(t, web, api); mqtt.Failed() == tt.direct || (status == http.StatusOK) != tt.direct {
				t.Errorf("without nginx: CONNACK with %v, status %d", mqtt, status)
			}
		})
	}
}

// localOnly serves clients and users of this machine alone, and returns the addresses of MQTT
// over WebSocket and of the management API.
func localOnly(t *testing.T, trusted []netip.Prefix) (web, api string) {
	t.Helper()
	s := mqtt.New(nil)
	if err := s.AddHook(new(auth.Hook), &auth.Options{Ledger: &auth.Ledger{Auth: auth.AuthRules{{Remote: "localhost", Allow: true}}}}); err != nil {
		t.Fatal(err)
	}
	handler, err := rest.New(rest.Options{
		Server: s, Logger: slog.New(slog.DiscardHandler), Secret: "secret", LocalUsers: map[string]string{"joe": "weak"}, Local: listeners.LocalRequest,
	})
	if err != nil {
		t.Fatal(err)
	}
	cfg := &listeners.Config{ProxyTrusted: trusted}
	mqttAt, apiAt := listeners.NewWebsocket("web", "127.0.0.1:0", cfg), listeners.NewHTTP("api", "127.0.0.1:0", cfg, handler)
	for _, l := range []mqtt.Listener{mqttAt, apiAt} {
		if err := s.AddListener(l); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		handler.Close()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return mqttAt.Address(), apiAt.Address()
}

// visit asks for localhost, as whoever wants to be taken for a client of this machine.
func visit(t *testing.T, web, api string) (packets.Code, int) {
	t.Helper()
	d := ws.Dialer{Protocols: []string{"mqtt"}, Host: "localhost"}
	conn, _, _, err := d.Dial(t.Context(), "ws://"+web+"/mqtt")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := mqtttest.NewClient(t, framed{conn}, packets.V5)
	c.Send(mqtttest.Connect("stranger"))
	code := mqtttest.Expect[*packets.Connack](c).Code

	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+api+"/api/v1/stats", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = "localhost"
	r.SetBasicAuth("joe", "weak")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	return code, answer.StatusCode
}
