package recorder

import (
	"cmp"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	duplicateID = "Duplicate ID"
	timedOut    = "Timed out"
)

// labels shortens the reasons why connections end. It matches text, since that is all the stored records have. The first match wins.
var labels = []struct{ text, label string }{
	{packets.ErrKeepAliveTimeout.String(), timedOut},
	{packets.ErrSessionTakenOver.String(), duplicateID},
	{"anonymous access", "Login required"},
	{"not found in any authentication backend", "Unknown user"},
	{"is disabled", "User disabled"},
	{"may connect only with the client ID", "Wrong client ID"},
	{"was revoked", "Revoked"},
	{"the revocation list of", "TLS failed"}, // it can expire too
	{`" expired at `, "User expired"},
	{packets.ErrBadUsernameOrPassword.String(), "Wrong password"},
	{packets.ErrAdministrativeAction.String(), "Closed by broker"},
	{packets.ErrPacketTooLarge.String(), "Packet too large"},
	{packets.ErrMalformedPacket.String(), "Protocol error"},
	{packets.ErrProtocolError.String(), "Protocol error"},
	{packets.ErrClientIdentifierNotValid.String(), "Invalid client ID"},
	{packets.ErrQuotaExceeded.String(), "Limit reached"},
	{packets.ErrConnectionRateExceeded.String(), "Limit reached"},
	{packets.ErrServerBusy.String(), "Broker busy"},
	{packets.ErrServerShuttingDown.String(), "Broker restarted"},
	{"the broker was shut down", "Broker restarted"},
	{"the broker exited", "Broker restarted"},
	{"TLS handshake", "TLS failed"},
	{packets.ErrNotAuthorized.String(), "Not authorized"},
	{packets.ErrBanned.String(), "Banned"},
	{"without DISCONNECT", "Connection lost"},
	{"the connection was lost", "Connection lost"},
}

// LabelOf returns at most three words for the reason why a connection was closed or refused.
func LabelOf(reason string, refused bool) string {
	for _, l := range labels {
		if strings.Contains(reason, l.text) {
			return l.label
		}
	}
	switch {
	case refused:
		return "Refused"
	case reason == "":
		return "Disconnected"
	}
	return "Connection closed"
}

// status returns the label of a device's problem, which may be nil, or else of the reason why it is offline.
func (d *device) status(p *apitypes.ClientProblem) string {
	switch kind := cmp.Or(p, new(apitypes.ClientProblem)).Kind; {
	case kind == apitypes.ProblemDenied:
		return "Topic denied"
	case kind == apitypes.ProblemDropping:
		return "Losing messages"
	case kind == apitypes.ProblemFlapping && LabelOf(d.trouble.disconnects.reason, false) == duplicateID:
		return duplicateID
	case kind == apitypes.ProblemFlapping:
		return "Flapping"
	case d.left == nil:
		return ""
	case kind != apitypes.ProblemLost && d.trouble != nil && d.trouble.refusals.count > 0:
		if tenant, _ := mqtt.SplitClientID(d.id()); tenant != "" { // see Device.OperatorText
			return LabelOf(d.trouble.refusals.reason, true)
		}
		return LabelOf(d.trouble.refusal, true)
	case d.trouble == nil && !d.left.Unexpected && LabelOf(d.left.Reason, false) == timedOut: // see hasFailed
		return "Silent"
	}
	return LabelOf(d.left.Reason, false)
}
