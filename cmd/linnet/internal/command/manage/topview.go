package manage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// The sort orders of clients in top, by the key that selects them.
const (
	topBusiest = 'm'
	topSlowest = 's'
	topQueued  = 'u'
	topDropped = 'd'
)

// topLines is how many clients a round asks for; a screen shows what fits.
const topLines = 50

// topTopics is how many topics it lists.
const topTopics = 5

// topView renders the text of each round.
type topView struct {
	api         *apiClient
	flags       *apiFlags
	errOut      io.Writer
	width       int // of the screen, 0 if there is none
	order       byte
	seen        map[string]traffic // the previous round's counters, for computing rates
	at          time.Time
	known       bool // a round has succeeded
	unreachable bool // the last round failed
}

// traffic counts the messages of a connection.
type traffic struct{ in, out int64 }

// press reacts to a key; quit reports whether it ends the view.
func (v *topView) press(key byte) (quit bool) {
	switch key {
	case topBusiest, topSlowest, topQueued, topDropped:
		v.order = key
	case 'q', 'Q', 3, 4: // Ctrl-C and Ctrl-D
		return true
	}
	return false
}

// topPoint is the newest point of the series. Its fields define the output of "top --json".
type topPoint struct {
	ClientsConnected int64   `json:"clients_connected"`
	SessionsOffline  int64   `json:"sessions_offline"`
	Subscriptions    int64   `json:"subscriptions"`
	Retained         int64   `json:"retained"`
	Inflight         int64   `json:"inflight"`
	Queued           int64   `json:"queued"`
	QueuedBytes      int64   `json:"queued_bytes"`
	MemoryBytes      int64   `json:"memory_bytes"`
	DiskFreeBytes    int64   `json:"disk_free_bytes,omitzero"`
	Withheld         int64   `json:"messages_withheld"`
	Seconds          float64 `json:"seconds"`
	MessagesReceived float64 `json:"messages_received_rate"`
	MessagesSent     float64 `json:"messages_sent_rate"`
	MessagesDropped  float64 `json:"messages_dropped_rate"`
	BytesReceived    float64 `json:"bytes_received_rate"`
	BytesSent        float64 `json:"bytes_sent_rate"`

	HandOver        topLatency `json:"hand_over"`
	Acknowledgement topLatency `json:"acknowledgement"`
}

// topLatency is the latency of the sampled messages.
type topLatency struct {
	Samples int64   `json:"samples"`
	P50     float64 `json:"p50_seconds"`
	P99     float64 `json:"p99_seconds"`
}

// text is the latency in words.
func (l topLatency) text() string {
	if l.Samples == 0 {
		return "no samples"
	}
	return fmt.Sprintf("p50 %s, p99 %s", durationText(l.P50), durationText(l.P99))
}

// durationText is a time with three digits.
func durationText(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	for unit := time.Nanosecond; ; unit *= 10 {
		if d < 1000*unit {
			return d.Round(unit).String()
		}
	}
}

// next is the text of the next round. If the broker has stopped answering, the text
// says so, and the round after it tries again.
func (v *topView) next(ctx context.Context) (string, error) {
	text, err := v.round(ctx)
	if err == nil {
		v.known, v.unreachable = true, false
		return text, nil
	}
	refusal, refused := errors.AsType[*apiError](err)
	if !v.known || ctx.Err() != nil || refused && refusal.status < http.StatusInternalServerError {
		return "", err
	}
	v.api = v.flags.refresh(v.api)
	reported := v.unreachable
	v.unreachable = true
	switch {
	case !v.flags.json:
		return fmt.Sprintf("linnet top  %s  (q to quit)\n\nthe broker is not responding, retrying:\n%s\n", time.Now().Format(time.TimeOnly), cli.Plain(err.Error())), nil
	case !reported:
		cli.Eprintf(v.errOut, "linnet: the broker is not responding, retrying: %v\n", err)
	}
	return "", nil
}

// newest is the last point, with the last latencies that were measured: with
// few messages, samples are rare.
func newest(points []topPoint) (p topPoint) {
	for _, next := range points {
		if next.HandOver.Samples == 0 {
			next.HandOver = p.HandOver
		}
		if next.Acknowledgement.Samples == 0 {
			next.Acknowledgement = p.Acknowledgement
		}
		p = next
	}
	return p
}

// round asks the broker and makes the text of one round.
func (v *topView) round(ctx context.Context) (string, error) {
	var now apitypes.Stats // for the clock of the broker
	if err := v.api.call(ctx, http.MethodGet, "/stats", nil, nil, &now); err != nil {
		return "", err
	}
	var series struct{ Points []topPoint }
	since := now.At.Add(-time.Minute).UTC().Format(time.RFC3339)
	if err := v.api.call(ctx, http.MethodGet, "/stats/series", url.Values{"since": {since}}, nil, &series); err != nil {
		return "", err
	}
	p := newest(series.Points)
	var b strings.Builder
	busiest, err := v.api.busiestTopics(ctx, topTopics, "received")
	if err != nil {
		return "", err
	}
	if v.flags.json {
		err := printJSON(&b, struct {
			topPoint
			Busiest busiestTopics `json:"busiest_topics"`
		}{p, busiest})
		return b.String(), err
	}
	fmt.Fprintf(&b, "linnet top  %s  %s  (q to quit)\n\n", time.Now().Format(time.TimeOnly), v.api.base)
	fmt.Fprintf(&b, "clients   %d connected, %d offline, %d subscriptions, %d retained\n", p.ClientsConnected, p.SessionsOffline, p.Subscriptions, p.Retained)
	lost := max(0, p.MessagesDropped-float64(p.Withheld)/max(p.Seconds, 1e-3))
	fmt.Fprintf(&b, "messages  %.0f/s in, %.0f/s out, %.0f/s dropped\n", p.MessagesReceived, p.MessagesSent, lost)
	fmt.Fprintf(&b, "traffic   %s/s in, %s/s out\n", bytesize.Format(int64(p.BytesReceived)), bytesize.Format(int64(p.BytesSent)))
	fmt.Fprintf(&b, "latency   delivery: %s (sampled)\n          acknowledgment: %s\n", p.HandOver.text(), p.Acknowledgement.text())
	disk := ""
	if p.DiskFreeBytes > 0 {
		disk = "; disk " + bytesize.Format(p.DiskFreeBytes) + " free"
	}
	fmt.Fprintf(&b, "backlog   %d queued (%s), %d in flight; memory %s%s\n\n", p.Queued, bytesize.Format(p.QueuedBytes), p.Inflight, bytesize.Format(p.MemoryBytes), disk)
	if err := v.topics(&b, &busiest); err != nil {
		return "", err
	}
	err = v.clients(ctx, &b)
	return b.String(), err
}

// topics appends the table of the busiest topics.
func (v *topView) topics(b *strings.Builder, list *busiestTopics) error {
	switch {
	case list.Seconds == 0:
		b.WriteString("topics: collecting data\n\n")
		return nil
	case len(list.Topics) == 0:
		b.WriteString("topics: no messages\n\n")
		return nil
	case list.SampledOf > 1:
		fmt.Fprintf(b, "topics: busiest (sampling 1 in %d messages)\n", list.SampledOf)
	default:
		b.WriteString("topics: busiest\n")
	}
	if err := list.print(v.table(b, busiestHeader...)); err != nil {
		return err
	}
	b.WriteString("\n")
	return nil
}

// table returns a table that fits the screen.
func (v *topView) table(b *strings.Builder, header ...string) *table {
	t := newTable(b, false, header...)
	t.width = v.width
	return t
}

// clients appends the table of clients. The broker ranks them, among all it has.
func (v *topView) clients(ctx context.Context, b *strings.Builder) error {
	list, rates, title := []clientEntry(nil), map[string]traffic(nil), "busiest"
	var err error
	if v.order == topBusiest {
		list, rates, err = v.busiest(ctx)
	} else {
		sort := "queued"
		switch title = "longest queues"; v.order {
		case topDropped:
			sort, title = "dropped", "most dropped"
		case topSlowest:
			sort, title = "delivery_time", "slowest"
		}
		var page struct{ Clients []clientEntry }
		err = v.api.call(ctx, http.MethodGet, "/clients", url.Values{"sort": {sort}, "limit": {strconv.Itoa(topLines)}}, nil, &page)
		list, rates = page.Clients, v.rates(page.Clients)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(b, "sessions: %s  (m busiest, s slowest, u queues, d dropped)\n", title)
	t := v.table(b, "CLIENT", "USER", "STATE", "IN/S", "OUT/S", "QUEUED", "INFLIGHT", "DROPPED", "SUBS", "LATENCY", "SINCE", "REMOTE")
	for i := range list {
		c := &list[i]
		cells, rate := c.cells(), rates[c.ClientID]
		if err := t.row(nil, cells[0], cells[1], cells[2], digits(rate.in), digits(rate.out), digits(c.Queued),
			digits(c.Inflight), digits(c.Dropped), digits(c.Subscriptions), c.delivery(), cells[3], cells[5]); err != nil {
			return err
		}
	}
	return t.flush()
}

// busiest are the clients with most messages, and their rates.
func (v *topView) busiest(ctx context.Context) (list []clientEntry, rates map[string]traffic, err error) {
	var found struct {
		Clients []struct {
			In     float64 `json:"received_rate"`
			Out    float64 `json:"sent_rate"`
			Client clientEntry
		}
	}
	err = v.api.call(ctx, http.MethodGet, "/stats/clients", url.Values{"limit": {strconv.Itoa(topLines)}}, nil, &found)
	rates = make(map[string]traffic)
	for _, c := range found.Clients {
		list = append(list, c.Client)
		rates[c.Client.ClientID] = traffic{int64(c.In), int64(c.Out)}
	}
	return list, rates, err
}

// rates are the messages per second of clients since the round before.
func (v *topView) rates(list []clientEntry) map[string]traffic {
	now, rates, seen := time.Now(), map[string]traffic{}, map[string]traffic{}
	for i := range list {
		c := &list[i]
		count := traffic{c.MessagesReceived, c.MessagesSent}
		seen[c.ClientID] = count
		if before, ok := v.seen[c.ClientID]; ok && count.in >= before.in && count.out >= before.out {
			seconds := now.Sub(v.at).Seconds()
			rates[c.ClientID] = traffic{int64(float64(count.in-before.in) / seconds), int64(float64(count.out-before.out) / seconds)}
		}
	}
	v.seen, v.at = seen, now
	return rates
}

// fit fits a string to the screen: lines are truncated, and the previous content
// is cleared.
func fit(text string, width, height int) string {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	lines = lines[:min(len(lines), height)]
	var b strings.Builder
	b.WriteString("\x1b[H")
	for i, line := range lines {
		if i > 0 {
			b.WriteString("\r\n")
		}
		cut := []rune(line)
		b.WriteString(string(cut[:min(len(cut), width)]) + "\x1b[K")
	}
	return b.String() + "\x1b[J"
}
