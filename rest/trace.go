package rest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// Limits on traces.
const (
	maximumTraces     = 4
	maximumTraceSteps = 100_000
)

var traceLimits = slotLimits{operators: maximumTraces, tenants: 2 * maximumTraces, perTenant: 2}

const traceIsOver = "the time of the trace is over"

type traceInput struct {
	ClientID string `query:"client_id" maxLength:"65535" doc:"Trace only what this client sends and receives."`
	Username string `query:"username" maxLength:"65535" doc:"Trace only this user's clients."`
	IP       string `query:"ip" maxLength:"64" doc:"Trace only clients from this IP address."`
	Topic    string `query:"topic" maxLength:"65535" doc:"Trace only messages whose topic matches this filter."`
	Seconds  int    `query:"seconds" minimum:"1" maximum:"3600" default:"60" doc:"The duration of the trace."`
	Payload  bool   `query:"payload" doc:"Include payloads, except those of $CONTROL topics. Requires the admin scope."`
}

type traceStep apitypes.TraceStep

// trace is a hook that is installed only while a trace is running, so it costs nothing otherwise.
type trace struct {
	server  *mqtt.Server
	explain explainer
	in      *traceInput // with full names
	view    tenantView
	feed    *feed
	steps   atomic.Int64
}

// ID names the hook.
func (*trace) ID() string { return "trace" }

func (api *streamAPI) traceOperations(a huma.API) {
	registerStream(a, operation{
		id: "trace", method: http.MethodGet, path: "/trace", scope: apitypes.ScopeInspect, tag: "why",
		summary: "Trace the packets and decisions for a client or topic",
		description: streamDescription + " Select by client, user, address or topic; all specified criteria must match. A trace by topic alone inspects " +
			`every message and slows the broker while it runs. At most four traces can run at once.`,
	}, typeSchema[traceStep](a), api.streamTrace)
}

func (api *streamAPI) streamTrace(ctx context.Context, in *traceInput) (*huma.StreamResponse, error) {
	switch {
	case in.ClientID == "" && in.Username == "" && in.IP == "" && in.Topic == "":
		return nil, huma.Error422UnprocessableEntity("client_id, username, ip or topic is required")
	case in.Topic != "" && topics.ValidFilter(in.Topic) != nil:
		return nil, huma.Error422UnprocessableEntity(fmt.Sprintf("topic %q is not a valid topic filter", in.Topic))
	case in.Payload && !identityOf(ctx).may(apitypes.ScopeAdmin):
		return nil, huma.Error403Forbidden("payloads: " + missingScope(apitypes.ScopeAdmin))
	}
	api.log.Info("trace", "who", identityOf(ctx).name, "client_id", in.ClientID, "username", in.Username, "ip", in.IP, "topic", in.Topic, "payload", in.Payload)
	addAudit(ctx, slog.String("client_id", in.ClientID))
	v := viewOf(ctx)
	if in.ClientID = v.fullID(in.ClientID); in.Topic != "" {
		in.Topic = v.selector(in.Topic)
	}
	begin := func(f *feed) (stop func(), err error) {
		if limit := api.traces.acquire(v.name(), traceLimits); limit > 0 {
			return nil, huma.Error503ServiceUnavailable(fmt.Sprintf("the limit of %d concurrent traces has been reached", limit))
		}
		t := &trace{server: api.server, explain: api.explain, in: in, view: v, feed: f}
		if err := api.server.AddHook(t, nil); err != nil {
			api.traces.release(v.name())
			return nil, err
		}
		timer := time.AfterFunc(time.Duration(in.Seconds)*time.Second, func() { f.stop(traceIsOver) })
		return func() {
			timer.Stop()
			_ = api.server.RemoveHook(t) // a closed server has already removed it
			api.traces.release(v.name())
		}, nil
	}
	return api.stream(ctx, begin, nil, nil)
}

// OnlyFor reports whether the trace covers a client.
func (t *trace) OnlyFor(cl *mqtt.Client) bool {
	if t.view.confined() && cl.Tenant() != t.view.name() {
		return false
	}
	if t.in.ClientID != "" && cl.ID() != t.in.ClientID || t.in.Username != "" && cl.Username() != t.in.Username {
		return false
	}
	if t.in.IP == "" {
		return true
	}
	host, _, err := net.SplitHostPort(cl.RemoteAddr())
	return err == nil && host == t.in.IP
}

// wantsTopic reports whether the trace covers a topic.
func (t *trace) wantsTopic(topic string) bool {
	return t.in.Topic == "" || topics.Match(t.in.Topic, topic)
}

// wantsPacket reports whether the trace covers a packet. In a trace by topic, only a PUBLISH can match.
func (t *trace) wantsPacket(ns *mqtt.Namespace, pk packets.Packet) bool {
	if t.in.Topic == "" {
		return true
	}
	p, ok := pk.(*packets.Publish)
	return ok && t.wantsTopic(fullTopic(ns, p.Topic))
}

// step reports a client's packet, if the trace covers it.
func (t *trace) step(name string, cl *mqtt.Client, pk packets.Packet, reason string) {
	var ns *mqtt.Namespace
	if name == "received" || name == "sent" { // these hooks see the client's own names
		ns = cl.Namespace()
	}
	if !t.wantsPacket(ns, pk) {
		return
	}
	s := newStep(name, cl, reason)
	if pk != nil {
		s.Packet = pk.Type().String()
		s.describe(t, pk)
		s.Topic, s.Filters = fullTopic(ns, s.Topic), mapNames(s.Filters, ns.FullFilter)
	}
	t.emit(s)
}

// fullTopic converts a client's topic, which is empty in a packet with only a Topic Alias.
func fullTopic(ns *mqtt.Namespace, topic string) string {
	if topic == "" {
		return ""
	}
	return ns.FullTopic(topic)
}

func newStep(name string, cl *mqtt.Client, reason string) traceStep {
	s := traceStep{Step: name, At: time.Now(), ClientID: cl.ID(), Username: cl.Username(), Reason: reason}
	if cl.Conn() != nil {
		s.Remote = cl.RemoteAddr()
	}
	return s
}

// emit queues a step, and stops the trace at the step limit.
func (t *trace) emit(s traceStep) {
	if n := t.steps.Add(1); n > maximumTraceSteps {
		t.feed.stop("the trace has reached its step limit")
		return
	}
	if v := t.view; v.confined() {
		if s.Payload != nil && !v.mayRead(t.server.Prefixes().ParseName(s.Topic).Topic) {
			s.Payload = nil
		}
		s.ClientID, s.Topic, s.Filters = v.localID(s.ClientID), v.local(s.Topic), mapNames(s.Filters, v.local)
	}
	t.feed.offer("step", s, 512+len(s.Topic)+len(s.Payload)+len(s.Reason))
}

// describe copies the packet's fields into the step.
func (s *traceStep) describe(t *trace, pk packets.Packet) {
	switch pk := pk.(type) {
	case *packets.Publish:
		qos := pk.QoS
		s.Topic, s.QoS, s.Retain, s.Dup, s.PacketID, s.Bytes = string([]byte(pk.Topic)), &qos, pk.Retain, pk.Dup, pk.PacketID, len(pk.Payload)
		if t.in.Payload && !s.mayBeCommand() {
			s.Payload = append([]byte(nil), pk.Payload...)
		}
		if s.Step == "routed" {
			if page, err := t.server.Subscriptions(mqtt.SubscriptionQuery{Tenant: t.view.name(), Topic: s.Topic, Limit: 1}); err == nil {
				s.Matched = &page.Total
			}
		}
	case *packets.Puback:
		s.acknowledges(pk.PacketID, pk.Code)
	case *packets.Pubrec:
		s.acknowledges(pk.PacketID, pk.Code)
	case *packets.Pubrel:
		s.acknowledges(pk.PacketID, pk.Code)
	case *packets.Pubcomp:
		s.acknowledges(pk.PacketID, pk.Code)
	case *packets.Connack:
		s.Reason = pk.Code.String()
	case *packets.Disconnect:
		s.Reason = pk.Code.String()
	case *packets.Subscribe:
		s.PacketID = pk.PacketID
		for _, sub := range pk.Subscriptions {
			s.Filters = append(s.Filters, string([]byte(sub.Filter)))
		}
	case *packets.Suback:
		s.PacketID, s.Reason = pk.PacketID, codesText(pk.Codes)
	case *packets.Unsubscribe:
		s.PacketID, s.Filters = pk.PacketID, append([]string(nil), pk.Filters...)
	}
}

// mayBeCommand reports whether a PUBLISH may be for $CONTROL, whose messages contain passwords. The topic of one
// with only a Topic Alias is not known yet when it is received.
func (s *traceStep) mayBeCommand() bool {
	return s.Topic == "" && s.Step == "received" || topics.FirstLevel(topics.DelayedPrefix.ParseName(s.Topic).Topic) == "$CONTROL"
}

func (s *traceStep) acknowledges(id uint16, code packets.Code) {
	s.PacketID, s.Reason = id, code.String()
}

func codesText(codes []packets.Code) string {
	names := make([]string, len(codes))
	for i, code := range codes {
		names[i] = grantedText(code)
	}
	return strings.Join(names, ", ")
}

// OnPacketRead reports what a client sent.
func (t *trace) OnPacketRead(cl *mqtt.Client, pk packets.Packet) (packets.Packet, error) {
	t.step("received", cl, pk, "")
	return pk, nil
}

// OnPacketSent reports a packet that is sent to a client.
func (t *trace) OnPacketSent(cl *mqtt.Client, pk packets.Packet, _ []byte) {
	t.step("sent", cl, pk, "")
}

// OnPublished reports that a message was routed to its receivers.
func (t *trace) OnPublished(cl *mqtt.Client, pk *packets.Publish) { t.step("routed", cl, pk, "") }

// OnPublishQueued reports that a message was queued for a receiver.
func (t *trace) OnPublishQueued(cl *mqtt.Client, pk *packets.Publish) { t.step("queued", cl, pk, "") }

// OnPublishDropped reports that a message was dropped for a receiver.
func (t *trace) OnPublishDropped(cl *mqtt.Client, pk *packets.Publish, reason mqtt.DropReason) {
	if reason == mqtt.DropExpired {
		t.step("expired", cl, pk, "")
		return
	}
	t.step("dropped", cl, pk, reason.String())
}

// OnAccessDecided reports an ACL decision and the rule that made it.
func (t *trace) OnAccessDecided(cl *mqtt.Client, topic string, write bool, err error) {
	parsed := topics.SharePrefix.ParseFilter(topic)
	full := parsed.Prefix + cl.Namespace().HiddenPrefix() + parsed.Topic
	if write && !t.wantsTopic(full) || !write && t.in.Topic != "" {
		return
	}
	name, packet := "authorized", packets.TypePublish
	if err != nil {
		name = "denied"
	}
	if !write {
		packet = packets.TypeSubscribe
	}
	s := newStep(name, cl, t.rule(cl, topic, write))
	s.Packet, s.Topic = packet.String(), strings.Clone(full)
	if !write {
		s.Topic, s.Filters = "", []string{s.Topic}
	}
	t.emit(s)
}

// rule returns the name of the deciding ACL rule, or "" if it cannot be determined.
func (t *trace) rule(cl *mqtt.Client, topic string, write bool) string {
	if t.view.confined() { // it would name the operator's files
		return ""
	}
	q := AccessQuestion{Action: "subscribe", ClientID: cl.LocalID(), Username: cl.Username(), Listener: cl.Listener(), Topic: topic}
	if write {
		q.Action = "publish"
	}
	if host, _, err := net.SplitHostPort(cl.RemoteAddr()); err == nil {
		q.Remote = host
	}
	return t.explain.rule(cl.ID(), q)
}

// OnQosComplete reports that a receiver has acknowledged a message.
func (t *trace) OnQosComplete(cl *mqtt.Client, pk *packets.Publish) {
	t.step("acknowledged", cl, pk, "")
}

// OnSessionEstablished reports a connection.
func (t *trace) OnSessionEstablished(cl *mqtt.Client, _ *packets.Connect) {
	t.step("connected", cl, nil, "")
}

// OnDisconnect reports a closed connection.
func (t *trace) OnDisconnect(cl *mqtt.Client, err error, _ bool) {
	reason := ""
	if err != nil {
		reason = err.Error()
	}
	t.step("disconnected", cl, nil, reason)
}

var (
	_ mqtt.OnlyFor          = (*trace)(nil)
	_ mqtt.OnPacketRead     = (*trace)(nil)
	_ mqtt.OnPacketSent     = (*trace)(nil)
	_ mqtt.OnPublished      = (*trace)(nil)
	_ mqtt.OnAccessDecided  = (*trace)(nil)
	_ mqtt.OnPublishQueued  = (*trace)(nil)
	_ mqtt.OnPublishDropped = (*trace)(nil)
	_ mqtt.OnQosComplete    = (*trace)(nil)
)
