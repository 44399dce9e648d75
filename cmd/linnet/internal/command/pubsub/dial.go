package pubsub

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/listeners/quic"
	"github.com/linnetmq/linnet/packets"
)

// dial connects, and on failure suggests flags that may help.
func dial(ctx context.Context, o client.Options) (*client.Client, error) {
	o.DialQUIC = quic.Dial
	c, err := client.Dial(ctx, o)
	if err == nil {
		return c, nil
	}
	if remedy := cmp.Or(remedyFor(err), remedyForRefusal(err, &o)); remedy != "" {
		err = fmt.Errorf("%w; %s", err, remedy)
	}
	return nil, err
}

func remedyFor(err error) string {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case errors.Is(err, syserr.ECONNREFUSED):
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

// remedyForRefusal suggests what to do about a CONNACK that denies access. Brokers do not reveal the exact reason.
func remedyForRefusal(err error, o *client.Options) string {
	target, _ := client.ParseURL(o.URL) // an invalid URL gets no CONNACK
	anonymous := !o.UsernameFlag && !target.HasUser
	switch wrong, denied := errors.Is(err, packets.ErrBadUsernameOrPassword), errors.Is(err, packets.ErrNotAuthorized); {
	case wrong && anonymous:
		return "the broker requires credentials, so pass a username with -u and a password with -P"
	case wrong:
		return "check the username (-u) and the password (-P)"
	case denied && anonymous:
		return "pass credentials with -u and -P, or, if the broker has no users yet, run linnet users add USER on its host"
	case denied:
		return "check the credentials, and that the client ID does not belong to another user; " +
			"on the broker's host, run linnet connections --refused for the reason, or linnet users add USER if it has no users yet"
	}
	return ""
}

// withACLHint adds a hint to an error if the broker has denied a publish or a subscription.
func withACLHint(err error) error {
	if errors.Is(err, packets.ErrNotAuthorized) {
		return fmt.Errorf("%w; check this client's permissions with linnet acl explain", err)
	}
	return err
}
