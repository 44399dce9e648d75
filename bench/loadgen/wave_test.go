package loadgen

import (
	"context"
	"crypto/tls"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// doorman checks that users and passwords are numbered, and refuses device 3 as often as it is told.
type doorman struct{ refusals atomic.Int64 }

func (d *doorman) OnConnect(_ *mqtt.Client, pk *packets.Connect) error {
	_, number, isDevice := strings.Cut(pk.ClientID, "-d")
	switch {
	case isDevice && (pk.Username != "u"+number || string(pk.Password) != "p"+number):
		return packets.ErrBadUsernameOrPassword
	case number == "3" && d.refusals.Add(-1) >= 0:
		return packets.ErrServerBusy
	}
	return nil
}

func TestWave(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(nil)
	t.Cleanup(web.Close)
	secure := &listeners.Config{TLSConfig: &tls.Config{Certificates: web.TLS.Certificates}}
	for name, tt := range map[string]struct {
		listener mqtt.Listener
		version  packets.Version
		resume   bool
		refusals int64
	}{
		"tcp, with a retry": {listeners.NewTCP("l", "127.0.0.1:0", nil), packets.V5, false, 1},
		"tls":               {listeners.NewTLS("l", "127.0.0.1:0", secure), packets.V311, false, 0},
		"wss, resumed":      {listeners.NewWebsocket("l", "127.0.0.1:0", secure), packets.V311, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			door := new(doorman)
			res, err := Run(t.Context(), Config{
				Pattern: "wave", URL: tt.listener.Protocol() + "://" + start(t, tt.listener, door), Insecure: true, Version: tt.version, Subscribers: 30,
				Username: "u%i", Password: "p%i", Resume: tt.resume, Warmup: time.Millisecond, IdleTimeout: time.Minute,
				Restart: func(context.Context) (int, error) { door.refusals.Store(tt.refusals); return 0, nil },
			})
			if err != nil || !res.OK() || res.Received != 30*6 || res.Figure("last served after") <= 0 {
				t.Fatalf("%v, %+v", err, res)
			}
			if (res.Figure("resumed TLS sessions") == 100) != tt.resume || res.Figure("failed attempts") != float64(tt.refusals) {
				t.Errorf("%+v", res.Figures)
			}
		})
	}
}

func TestWaveWithADeviceThatIsNotServed(t *testing.T) {
	t.Parallel()
	door := new(doorman)
	res, _ := Run(t.Context(), Config{
		Pattern: "wave", URL: startTCP(t, door), Subscribers: 5, Username: "u%i", Password: "p%i", Warmup: time.Millisecond, IdleTimeout: 2 * time.Second,
		Restart: func(context.Context) (int, error) { door.refusals.Store(1000); return 0, nil },
	})
	if res.OK() {
		t.Errorf("%+v", res)
	}
}
