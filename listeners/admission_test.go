package listeners

import (
	"crypto/tls"
	"net"
	"runtime/debug"
	"sync"
	"testing"
	"time"
)

// startInLittleMemory starts a listener with memory for two connections that arrive. Tests that use
// it are not parallel: the limit is that of the process.
func startInLittleMemory(t *testing.T, l listener) {
	t.Helper()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 20))
	start(t, l, nil, echo)
}

// Clients that come at once, as after a restart, wait for each other where memory is short. None
// is closed, also if all have one address.
func TestAdmissionWaits(t *testing.T) { //nolint:paralleltest // see startInLittleMemory
	for _, l := range []listener{
		NewTLS("tls", "127.0.0.1:0", &Config{TLSConfig: serverConfig()}),
		NewWebsocket("ws", "127.0.0.1:0", nil),
		NewWebsocket("wss", "127.0.0.1:0", &Config{TLSConfig: serverConfig()}),
	} {
		startInLittleMemory(t, l)
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				var conn net.Conn
				var err error
				if l.Protocol() == "tls" {
					conn, err = tls.Dial("tcp", l.Address(), clientConfig())
				} else {
					conn, _, err = dialWS(t.Context(), l.Protocol()+"://"+l.Address()+"/mqtt")
				}
				if err != nil {
					t.Errorf("%s: %v", l.Protocol(), err)
					return
				}
				_ = conn.Close() // it has been served
			})
		}
		all.Wait()
	}
}

// A listener ends without those who wait.
func TestAdmissionWaitsUntilClose(t *testing.T) { //nolint:paralleltest // see startInLittleMemory
	for _, l := range []listener{
		NewTLS("tls", "127.0.0.1:0", &Config{TLSConfig: serverConfig(), HandshakeTimeout: time.Hour}),
		NewWebsocket("ws", "127.0.0.1:0", &Config{HandshakeTimeout: time.Hour}),
	} {
		startInLittleMemory(t, l)
		for range 10 {
			dialTCP(t, l.Address())
		}
	}
}
