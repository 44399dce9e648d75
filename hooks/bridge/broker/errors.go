package broker

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// Reasons why a message cannot be sent.
var (
	errNoMapping        = errors.New("no topic of the bridge matches it")
	errCausesDisconnect = errors.New("the other broker hangs up when it gets a message, which may be too large there, or not allowed")
)

// Reasons why a connection is closed.
var (
	errIdle     = errors.New("there was nothing to send")
	errFailback = errors.New("the first address accepts connections again")
	errLoop     = errors.New("messages are looping; switching to MQTT 5.0 stops that")
	errSilent   = errors.New("the other broker does not answer any more")
	errHungUp   = errors.New("the other broker closed the connection")
)

// hungUp reports whether the remote broker may have closed the connection because of a packet it received.
func hungUp(err error) bool {
	d, ok := errors.AsType[*client.DisconnectedError](err)
	if !ok {
		return errors.Is(err, errHungUp) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	}
	switch d.Code {
	case packets.ErrServerShuttingDown, packets.ErrServerBusy, packets.ErrSessionTakenOver, packets.ErrKeepAliveTimeout,
		packets.ErrAdministrativeAction, packets.ErrUseAnotherServer, packets.ErrServerMoved, packets.ErrConnectionRateExceeded,
		packets.ErrMaximumConnectTime:
		return false
	default:
		return true
	}
}

// explain adds a suggested fix to a connection error, if there is one.
func (t *Target) explain(server *client.Target, err error) error {
	hint := hintFor(server, err)
	if hint == "" && t.sendsState() && errors.Is(err, client.ErrNoAnswer) {
		hint = stateTopicHint
	}
	if hint != "" {
		return fmt.Errorf("%w: %s", err, hint)
	}
	return err
}

// stateTopicHint is for services that do not allow publishing under $SYS.
const stateTopicHint = "if it does so each time, as AWS IoT Core does at topics like " +
	"$SYS/broker/connection/..., set the bridge's state to here"

func hintFor(server *client.Target, err error) string {
	if refused, ok := errors.AsType[*client.RefusedError](err); ok {
		return connackHints[refused.Code]
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "name the file of the authority that signed its certificate, as CA"
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return "write one of these names into the URL"
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok && e.Reason == x509.Expired {
		return "renew the certificate there, and see whether the clock is right here"
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return "no machine has this name: correct the URL"
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing listens there: start the other broker, or correct the port"
	case errors.Is(err, client.ErrNoTLS):
		return "write mqtt:// or ws://, or use its port for TLS"
	case errors.Is(err, client.ErrTLS):
		return "write mqtts:// or wss://"
	case errors.Is(err, client.ErrHTTP):
		return "write ws:// or wss:// for WebSocket, or use its port for MQTT"
	case !server.Secure() && errors.Is(err, client.ErrNoAnswer):
		return "if the port expects TLS, write mqtts:// or wss://"
	}
	return ""
}

// connackHints are the suggested fixes for CONNACK reason codes.
var connackHints = map[packets.Code]string{
	packets.ErrBadUsernameOrPassword:    "give the bridge a user name and password that the other broker knows",
	packets.ErrNotAuthorized:            "let the bridge's user in there, or give the bridge another one",
	packets.ErrBanned:                   "lift the ban there",
	packets.ErrClientIdentifierNotValid: "give the bridge a client identifier that the other broker accepts",
}
