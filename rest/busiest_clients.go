package rest

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
)

// busyClientView holds the message rates of one client.
type busyClientView struct {
	ReceivedRate float64    `json:"received_rate" doc:"Messages from the client, per second."`
	SentRate     float64    `json:"sent_rate" doc:"Messages to the client, per second."`
	Client       clientView `json:"client"`
}

type busiestClients struct {
	Seconds float64          `json:"seconds" doc:"The period that the rates cover. The first response has 0 and no clients: measuring starts with the first request, and stops 30 s after the last one."`
	Clients []busyClientView `json:"clients" nullable:"false"`
}

type busiestClientsInput struct {
	Limit int `query:"limit" minimum:"1" maximum:"100" default:"10" doc:"How many to return at most."`
}

func (h *Handler) busiestClientOperations(a huma.API) {
	register(a, operation{
		id: "listBusiestClients", method: http.MethodGet, path: "/stats/clients", scope: ScopeInspect, tag: "stats",
		summary:     "List the clients with the most messages",
		description: "Scans all connections, at most once a second, and compares with the previous scan, so ask again after a second.",
	}, func(_ context.Context, in *busiestClientsInput) (*body[busiestClients], error) {
		list, seconds := h.series.clientSampler.poll(time.Now())
		out := busiestClients{Seconds: oneDecimal(seconds), Clients: []busyClientView{}}
		for _, c := range list[:min(in.Limit, len(list))] {
			if info, ok := h.server.Session(c.id); ok {
				rate := func(n int64) float64 { return oneDecimal(float64(n) / seconds) }
				out.Clients = append(out.Clients, busyClientView{rate(c.received), rate(c.sent), h.viewClient(&info)})
			}
		}
		return respond(out), nil
	})
}

// clientSampler finds the busiest connections while it is being polled. It compares the counters that
// connections keep anyway, so it adds no cost per message.
type clientSampler struct {
	server *mqtt.Server

	mu      sync.Mutex
	polled  time.Time
	at      time.Time // time of the last scan
	counts  map[*mqtt.Client]clientCount
	seconds float64 // between the last two scans; 0 after the first
	busiest []clientCount
}

// clientCount holds the message counters of a connection.
type clientCount struct {
	id             string
	received, sent int64
}

const (
	// clientScanInterval is the maximum age of a result.
	clientScanInterval = time.Second
	// maximumBusyClients limits the length of a result.
	maximumBusyClients = 100
)

// poll returns the busiest clients between the last two scans, and the length of that period in seconds.
func (s *clientSampler) poll(now time.Time) ([]clientCount, float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.polled = now; s.counts == nil || now.Sub(s.at) >= clientScanInterval {
		s.scan(now)
	}
	return s.busiest, s.seconds
}

// scan reads the counters of every connection. The caller must hold s.mu.
func (s *clientSampler) scan(now time.Time) {
	before, counts := s.counts, make(map[*mqtt.Client]clientCount, len(s.counts))
	var busy []clientCount
	for cl := range s.server.Clients() {
		c := clientCount{id: cl.ID()}
		c.received, c.sent = cl.Messages()
		counts[cl] = c
		c.received -= before[cl].received
		c.sent -= before[cl].sent
		if before == nil || c.received+c.sent == 0 {
			continue
		}
		if busy = append(busy, c); len(busy) == 10*maximumBusyClients {
			busy = topClients(busy)
		}
	}
	if s.seconds = 0; before != nil {
		s.seconds = now.Sub(s.at).Seconds()
	}
	s.at, s.counts, s.busiest = now, counts, topClients(busy)
}

func topClients(list []clientCount) []clientCount {
	slices.SortFunc(list, func(a, b clientCount) int {
		return cmp.Or(cmp.Compare(b.received+b.sent, a.received+a.sent), cmp.Compare(a.id, b.id))
	})
	return list[:min(len(list), maximumBusyClients)]
}

// tick frees the counters of an idle sampler. It is called every second.
func (s *clientSampler) tick(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.polled) >= samplerIdleTimeout {
		s.counts, s.busiest = nil, nil
	}
}
