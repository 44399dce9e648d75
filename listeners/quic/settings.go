package quic

import (
	"crypto/tls"
	"math"
	"net"
	"time"

	"github.com/quic-go/quic-go"
)

// maxIdleTimeout is 1.5 times the longest MQTT Keep Alive.
const maxIdleTimeout = math.MaxUint16 * time.Second * 3 / 2

// settings returns the configuration that client and server share.
func settings(handshake time.Duration) *quic.Config {
	return &quic.Config{
		HandshakeIdleTimeout: handshake / 2, // quic-go allows twice that in all
		// Keep Alive decides when a connection is dead. The lower idle timeout of both ends counts, so
		// quic-go sends a PING after half of it. It raises a peer's timeout to 5 seconds (MinRemoteIdleTimeout),
		// and has no way to send a PING on demand. Only a short period for all clients would serve those with less.
		MaxIdleTimeout: maxIdleTimeout, KeepAlivePeriod: maxIdleTimeout,
		MaxIncomingStreams: -1, MaxIncomingUniStreams: -1,
		// A window grows only while it is read as fast as it is filled.
		InitialStreamReceiveWindow: 32 << 10, InitialConnectionReceiveWindow: 48 << 10,
		InitialPacketSize: 1200, // fits every tunnel that carries IPv6
	}
}

// withALPN returns a copy of a configuration that names "mqtt", unless it has names of its own.
func withALPN(c *tls.Config) *tls.Config {
	c = c.Clone()
	if len(c.NextProtos) == 0 {
		c.NextProtos = []string{"mqtt"}
	}
	if get := c.GetConfigForClient; get != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			own, err := get(hello)
			if own != nil {
				own = withALPN(own)
			}
			return own, err
		}
	}
	return c
}

// buffered is a socket whose buffers are set already. quic-go would complain on standard error
// about one where it cannot set them.
type buffered struct{ net.PacketConn }

// SetReadBuffer does nothing.
func (buffered) SetReadBuffer(int) error { return nil }

// SetWriteBuffer does nothing.
func (buffered) SetWriteBuffer(int) error { return nil }
