package brokerca

import (
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
)

// After a power failure, the host may get its address only after the broker has started.
func TestFailedHandshakeUpdatesTheServerCertificate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &broker{t: t, disk: bridgetest.NewDisk()}
		cfg, _ := b.open(ownListener)
		defer b.stop()
		defer b.service.Run()()
		connectTo := func(address string) {
			next := *cfg
			next.Listeners = slices.Clone(cfg.Listeners)
			next.Listeners[0].TLS.Hosts = []string{address} // changes without a reload, like the host's addresses
			b.service.config.Store(&next)
			b.service.HandshakeFailed("own", new(net.TCPAddr), io.EOF)
		}
		verify := func(address string) error {
			synctest.Wait()
			return b.service.Listeners.Internal().Listener("own").Leaf.VerifyHostname(address)
		}
		connectTo("198.51.100.1")
		b.check(verify("198.51.100.1"))
		connectTo("198.51.100.2")
		if verify("198.51.100.2") == nil {
			t.Error("failed handshakes cause checks without a pause")
		}
		<-time.After(time.Second)
		b.check(verify("198.51.100.2"))
	})
}
