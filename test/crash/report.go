package crash

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// Report is the result of a run.
type Report struct {
	Seed       uint64
	Kills      int
	Events     int
	Published  int             // application messages sent
	Stored     int             // QoS 1 and 2 messages that were acknowledged
	Received   int             // deliveries, repeated ones included
	Wills      int             // Will Messages received
	Waves      []time.Duration // how long the crowd took to reconnect after each kill
	Violations []Violation

	history []Event
	log     string
	rerun   string
}

func (r *run) report() *Report {
	h := r.world.history
	out := &Report{
		Seed: r.cfg.Seed, Kills: r.kills, history: h.events(), Violations: h.violations(), log: r.broker.Log(), rerun: r.cfg.Rerun,
		Waves: r.waves[min(1, len(r.waves)):], // the first entry is the initial connect
	}
	out.Events = len(out.history)
	h.mu.Lock()
	defer h.mu.Unlock()
	out.Published = len(h.checker.messages)
	for _, m := range h.checker.messages {
		if m.acked != 0 {
			out.Stored++
		}
	}
	for _, w := range h.checker.wills {
		out.Wills += w.deliveries
	}
	for i := range out.history {
		if out.history[i].Kind == MessageReceived {
			out.Received++
		}
	}
	return out
}

// Rules returns the number of violations of each rule.
func (r *Report) Rules() map[Rule]int {
	rules := make(map[Rule]int)
	for _, v := range r.Violations {
		rules[v.Rule]++
	}
	return rules
}

// String returns a summary line, followed by the violations, the events that led to the first ones, and the
// command to repeat the run.
func (r *Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %d kills, %d events, %d messages published, %d acknowledged at QoS 1 and 2, %d deliveries, %d violations\n",
		r.Seed, r.Kills, r.Events, r.Published, r.Stored, r.Received, len(r.Violations))
	if len(r.Waves) > 0 {
		waves := slices.Sorted(slices.Values(r.Waves))
		fmt.Fprintf(&b, "%d Will Messages; all clients were back %s after the service, %s at most\n", r.Wills, waves[len(waves)/2], waves[len(waves)-1])
	}
	if len(r.Violations) == 0 {
		return b.String()
	}
	for i := range r.Violations {
		fmt.Fprintf(&b, "  %s\n", &r.Violations[i])
	}
	for i := range r.Violations[:min(3, len(r.Violations))] {
		r.trace(&b, &r.Violations[i])
	}
	if r.log != "" {
		fmt.Fprintf(&b, "\nthe broker's last lines:\n%s\n", r.log)
	}
	if r.rerun != "" {
		fmt.Fprintf(&b, "\nagain with the same decisions (timing differs): "+r.rerun+"\n", r.Seed)
	}
	return b.String()
}

// WriteHistory writes all events, one in a line.
func (r *Report) WriteHistory(w io.Writer) error {
	b := bufio.NewWriter(w)
	for i := range r.history {
		_, _ = fmt.Fprintln(b, &r.history[i]) // Flush reports errors
	}
	return b.Flush()
}

// traceLength is the maximum number of events in a trace.
const traceLength = 60

// trace writes the events that relate to a violation: those of its messages, the client's connections and
// subscriptions, the publisher's connections, and the kills.
func (r *Report) trace(b *strings.Builder, v *Violation) {
	fmt.Fprintf(b, "\nthe story of: %s\n", v)
	first, id := 0, uint16(0)
	if v.Message.Publisher != "" { // skip much older events
		first = slices.IndexFunc(r.history, func(e Event) bool { return e.Message == v.Message }) - traceBefore
		id = r.packetID(v.Message)
	}
	var lines []string
	for i := range r.history[:min(len(r.history), v.Seq)] {
		if e := &r.history[i]; v.concerns(e) && (i >= first || v.aboutSession(e)) || id != 0 && v.uses(e, id) {
			lines = append(lines, e.String())
		}
	}
	if n := len(lines) - traceLength; n > 0 {
		fmt.Fprintf(b, "  ... %d earlier events\n", n)
		lines = lines[n:]
	}
	for _, line := range lines {
		b.WriteString(line + "\n")
	}
}

// packetID returns the packet identifier under which a message was published.
func (r *Report) packetID(m Message) uint16 {
	i := slices.IndexFunc(r.history, func(e Event) bool { return e.Kind == PublishSent && e.Message == m })
	if i < 0 {
		return 0
	}
	return r.history[i].ID
}

// uses reports whether the event belongs to an earlier message with the same publisher and packet identifier.
// State left over from such a message can affect the next one.
func (v *Violation) uses(e *Event, id uint16) bool {
	return e.Client == v.Message.Publisher && e.ID == id && e.Kind >= PublishSent && e.Kind <= PubcompReceived
}

// traceBefore is the number of events before a message's first event that a trace considers.
const traceBefore = 500

// aboutSession reports whether the event is one of the client's own subscriptions.
func (v *Violation) aboutSession(e *Event) bool {
	switch e.Kind {
	case SubscribeSent, SubackReceived, UnsubscribeSent, UnsubackReceived:
		return e.Client == v.Client
	default:
		return false
	}
}

// concerns reports whether an event belongs in the violation's trace.
func (v *Violation) concerns(e *Event) bool {
	named := e.Message.Publisher != ""
	if e.Client == "" || e.Seq == v.Seq || named && e.Message == v.Message || named && e.Message == v.Other {
		return e.Kind != MessageReceived || e.Client == v.Client || v.Shared
	}
	switch e.Kind {
	case ConnectSent, ConnackReceived, ConnectionEnded, EndSent:
		return e.Client == v.Client || e.Client == v.Message.Publisher || v.Shared
	case PublishSent, PubackReceived, PubrecReceived:
		return v.Rule == RetainedWrong && e.Retain && e.Topic == v.Topic
	case RetainedAsked, RetainedReceived, RetainedEnd:
		return v.Rule == RetainedWrong && (e.Topic == "" || e.Topic == v.Topic)
	default:
		return v.aboutSession(e)
	}
}
