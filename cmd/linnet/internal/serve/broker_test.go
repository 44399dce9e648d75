package serve

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/testport"
)

func TestNewBrokerLeavesNothingOpen(t *testing.T) {
	t.Parallel()
	socket := testport.Socket(t)
	for _, tt := range []struct {
		name string
		bad  config.Listener
		want string
	}{
		{"protocol", config.Listener{ID: "x", Protocol: "stomp", Address: ":0"}, `protocol "stomp"`},
		{"trusted proxy", config.Listener{ID: "x", Protocol: config.TCP, Address: ":0", ProxyTrusted: []string{"all"}}, `trusted proxy "all"`},
		{"origin", config.Listener{ID: "x", Protocol: config.WebSocket, Address: ":0", Origins: []string{"example.com"}}, "WebsocketOrigins"},
		{"the same ID", config.Listener{ID: "good", Protocol: config.TCP, Address: ":0"}, "already exists"},
		{"authorities", config.Listener{ID: "x", Protocol: config.TLS, Address: ":0", TLS: config.Certificates{CertFile: "none", KeyFile: "none"}}, filepath.FromSlash("/none: ") + syscall.ENOENT.Error()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cfg := config.Default()
			cfg.Listeners = []config.Listener{{ID: "good", Protocol: config.Unix, Address: socket}, tt.bad}
			_, err := newBroker(cfg, slog.New(slog.DiscardHandler), nil)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want %q", err, tt.want)
			}
			if _, err := os.Stat(socket); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the socket is still there: %v", err)
			}
		})
	}
}

// TestTakenPortOfWebSocket: nobody asked for the default one, so a second broker of the
// machine goes without; a port that was asked for is an error.
func TestTakenPortOfWebSocket(t *testing.T) {
	t.Parallel()
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, asked := range []bool{false, true} {
		cfg := config.Default()
		cfg.Listeners[0].Address, cfg.Listeners[1].Address = "127.0.0.1:0", taken.Addr().String()
		if asked {
			cfg.RequestListener(cfg.Listeners[1].ID)
		}
		b, err := newBroker(cfg, slog.New(slog.DiscardHandler), nil)
		if (err != nil) != asked {
			t.Errorf("asked for: %t, error %v", asked, err)
		}
		if err != nil {
			continue
		}
		if n := len(b.Listeners()); n != 1 {
			t.Errorf("%d listeners, want that for TCP", n)
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}
}

// What began for a broker that cannot be made ends, or the bubble would not.
func TestNewBrokerLeavesNoGoroutine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := config.Default()
		cfg.Tracing.Endpoint = "http://127.0.0.1:1" // nothing is sent there
		cfg.Listeners = []config.Listener{{ID: "x", Protocol: "stomp", Address: ":0"}}
		if _, err := newBroker(cfg, slog.New(slog.DiscardHandler), nil); err == nil {
			t.Error("a broker with a listener of no protocol")
		}
	})
}

// Who has a port that is taken may be the broker that somebody moves away from.
func TestPortIsTaken(t *testing.T) {
	t.Parallel()
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	for _, tt := range []struct {
		from *config.Imported
		want string
	}{
		{nil, "choose another address, for example with linnet -p PORT"},
		{&config.Imported{Broker: "mosquitto"}, "mosquitto may still be running"},
	} {
		cfg := config.Default()
		cfg.Imported = tt.from
		cfg.Listeners = []config.Listener{config.NewListener("mqtt", config.TCP, other.Addr().String())}
		if _, err := newBroker(cfg, slog.New(slog.DiscardHandler), nil); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v, want %q", err, tt.want)
		}
	}
}
