package pubsub

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"syscall"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/listeners/quic"
)

// dial connects, and on failure suggests flags that may help.
func dial(ctx context.Context, o client.Options) (*client.Client, error) {
	o.DialQUIC = quic.Dial
	c, err := client.Dial(ctx, o)
	if err == nil {
		return c, nil
	}
	if remedy := remedyFor(err); remedy != "" {
		err = fmt.Errorf("%w: %s", err, remedy)
	}
	return nil, err
}

func remedyFor(err error) string {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "no broker is listening at that address; start one, or pass its address with --host and --port"
	case unknown:
		return "pass the CA certificate with --cafile ca.pem"
	case errors.Is(err, client.ErrNoTLS):
		return "remove the TLS flags, or use the broker's TLS port, usually --port 8883"
	case errors.Is(err, client.ErrTLS):
		return "add --tls, or --cafile ca.pem for a private CA"
	case errors.Is(err, client.ErrHTTP):
		return "use the broker's MQTT port, usually --port 1883, or connect over WebSocket with --url ws://HOST:PORT/mqtt"
	}
	return ""
}
