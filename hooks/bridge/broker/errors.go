package broker

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/packets"
)

// Reasons why a message cannot be sent.
var (
	errNoMapping        = errors.New("the message matches none of the bridge's topics")
	errCausesDisconnect = errors.New("the remote broker disconnects when it receives a message; the message may be too large or not authorized, or exceed a rate limit")
)

// Reasons why a connection is closed.
var (
	errIdle     = errors.New("idle, no messages to send")
	errFailback = errors.New("the primary address is accepting connections again")
	errLoop     = errors.New("messages are looping; switching to MQTT 5.0 to stop the loop")
	errSilent   = errors.New("the remote broker stopped responding")
	errHungUp   = client.ErrHungUp
	errOverdue  = errors.New("the remote broker did not acknowledge a message, so it is resent on a new connection; if the remote broker limits the rate, set the bridge's maximum_rate")
)

// hungUp reports whether the remote broker may have closed the connection because of a packet it received.
func hungUp(err error) bool {
	d, ok := errors.AsType[*client.DisconnectedError](err)
	if !ok {
		return errors.Is(err, errHungUp) || errors.Is(err, syserr.ECONNRESET) || errors.Is(err, syserr.EPIPE)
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
const stateTopicHint = "if this happens on every connection, set the bridge's state to here; some services, such as AWS IoT Core, reject topics like $SYS/broker/connection/..."

func hintFor(server *client.Target, err error) string {
	if refused, ok := errors.AsType[*client.RefusedError](err); ok {
		return connackHints[refused.Code]
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "configure the CA file of the authority that signed the remote broker's certificate"
	}
	if e, ok := errors.AsType[x509.HostnameError](err); ok {
		if c := e.Certificate; len(c.DNSNames)+len(c.IPAddresses) == 0 {
			return fmt.Sprintf("the certificate has only the common name %q; reissue it with a subjectAltName, or use that name in the URL and set tls.verify to common_name", c.Subject.CommonName)
		}
		return "use one of these names in the URL"
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok && e.Reason == x509.Expired {
		return "renew the remote broker's certificate, or check this host's clock"
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return "the host name does not resolve; check the URL"
	}
	switch {
	case errors.Is(err, syserr.ECONNREFUSED):
		return "nothing is listening on that port; start the remote broker, or check the port"
	case errors.Is(err, client.ErrNoTLS):
		return "use mqtt:// or ws://, or connect to the remote broker's TLS port"
	case errors.Is(err, client.ErrTLS):
		return "use mqtts:// or wss://"
	case errors.Is(err, client.ErrHTTP):
		return "use ws:// or wss:// for WebSocket, or connect to the remote broker's MQTT port"
	case !server.Secure() && errors.Is(err, client.ErrNoAnswer):
		return "if the port expects TLS, use mqtts:// or wss://"
	}
	return ""
}

// connackHints are the suggested fixes for CONNACK reason codes.
var connackHints = map[packets.Code]string{
	packets.ErrBadUsernameOrPassword:    "configure a username and password that the remote broker accepts",
	packets.ErrNotAuthorized:            "authorize the bridge's user or certificate on the remote broker, whose log may have the reason",
	packets.ErrBanned:                   "remove the ban on the remote broker",
	packets.ErrClientIdentifierNotValid: "configure a client ID that the remote broker accepts",
}
