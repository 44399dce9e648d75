package rest

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// long makes the test of load as large as operators' brokers, and has it judge
// times, which a busy machine cannot keep.
var long = os.Getenv("LINNET_LONG") == "1"

// The load: messages and listings per second.
const (
	flowRate    = 100_000
	listingRate = 200
)

// Listings beside a flow of messages are all answered. With LINNET_LONG=1, 100,000
// sessions and 100,000 messages per second, the flow falls by less than 5 %, 99 of
// 100 listings take less than 100 ms, and memory stays bounded.
func TestListingsUnderMessageLoad(t *testing.T) {
	sessions, window, rounds := 2000, 200*time.Millisecond, 1
	if long {
		sessions, window, rounds = 100_000, 3*time.Second, 5
	}
	s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}, offline(sessions))
	h, err := New(Options{Server: s.Server, Logger: slog.New(slog.DiscardHandler), Users: map[string]string{"admin": "admin"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	web := httptest.NewServer(h)
	t.Cleanup(web.Close)
	f := startFlow(t, s)
	var alone, beside rate
	var times []time.Duration
	heap := heapInUse()
	for range rounds {
		alone.measure(&f.received, func() { <-time.After(window) })
		beside.measure(&f.received, func() { times = append(times, listings(t, web, window)...) })
	}
	grown := heapInUse() - heap
	f.stop()
	slices.Sort(times)
	p50, p99 := times[len(times)/2], times[len(times)*99/100]
	t.Logf("%d sessions: %.0f messages/s alone, %.0f beside %.0f listings/s, which take %v (median), %v (p99); the heap has grown by %d KiB",
		sessions, alone.perSecond(), beside.perSecond(), float64(len(times))/beside.took.Seconds(), p50, p99, grown>>10)
	if !long {
		return
	}
	if beside.perSecond() < 0.95*alone.perSecond() {
		t.Errorf("the flow falls from %.0f to %.0f messages/s", alone.perSecond(), beside.perSecond())
	}
	if p99 > 100*time.Millisecond {
		t.Errorf("1 of 100 listings takes %v", p99)
	}
	if grown > 64<<20 {
		t.Errorf("the heap has grown by %d bytes", grown)
	}
}

// rate is how many came in how long.
type rate struct {
	n    int64
	took time.Duration
}

// measure adds what is counted while f runs, which may take longer than it should.
func (r *rate) measure(counter *atomic.Int64, f func()) {
	n, began := counter.Load(), time.Now()
	f()
	r.n, r.took = r.n+counter.Load()-n, r.took+time.Since(began)
}

func (r *rate) perSecond() float64 { return float64(r.n) / r.took.Seconds() }

func heapInUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapInuse)
}

// flow is a publisher and a subscriber at flowRate.
type flow struct {
	received       atomic.Int64
	over           chan struct{}
	sender, reader sync.WaitGroup
}

func startFlow(t *testing.T, s *mqtttest.Server) *flow {
	t.Helper()
	f := &flow{over: make(chan struct{})}
	p, c := mqtttest.Dial(t, s, mqtttest.Connect("publisher")), mqtttest.Dial(t, s, mqtttest.Connect("subscriber"))
	c.Subscribe("flow", 1) // for the message at the end, which must not be lost
	batch := 2             // each millisecond
	if long {
		batch = flowRate / 1000
	}
	var one []byte
	for range batch {
		var err error
		if one, err = (&packets.Publish{Topic: "flow", Payload: []byte("0123456789abcdef")}).Append(one, packets.V5); err != nil {
			t.Fatal(err)
		}
	}
	f.sender.Go(func() {
		began, batches := time.Now(), int64(0)
		for tick := time.NewTicker(time.Millisecond); ; {
			select {
			case <-f.over:
				tick.Stop()
				p.Ping() // everything has been routed
				p.Publish("flow", "end", 1, false)
				return
			case <-tick.C:
			}
			for ; batches < time.Since(began).Milliseconds(); batches++ {
				p.Write(one)
			}
		}
	})
	f.reader.Go(func() {
		for {
			if pk, ok := c.Receive().(*packets.Publish); ok {
				if string(pk.Payload) == "end" {
					return
				}
				f.received.Add(1)
			}
		}
	})
	return f
}

func (f *flow) stop() {
	close(f.over)
	f.sender.Wait()
	f.reader.Wait()
}

// listings asks listingRate times a second, and returns how long each took.
func listings(t *testing.T, web *httptest.Server, window time.Duration) []time.Duration {
	t.Helper()
	var mu sync.Mutex
	var times []time.Duration
	var request sync.WaitGroup
	paths := []string{
		"/clients?limit=100", "/clients?sort=queued&limit=20", "/clients?limit=100&cursor=", "/subscriptions?client_id=subscriber",
		"/clients/client-0000001", "/clients?limit=1000", "/topics", "/clients?limit=20&search=", "/stats", "/retained",
	}
	tick := time.NewTicker(time.Second / listingRate)
	defer tick.Stop()
	for n, end := 0, time.Now().Add(window); time.Now().Before(end); n++ {
		<-tick.C
		path := paths[n%len(paths)]
		if strings.HasSuffix(path, "search=") { // not the same search again and again
			path += fmt.Sprintf("client-%05d", n%977)
		}
		request.Go(func() {
			began := time.Now()
			if err := get(web, path); err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			times = append(times, time.Since(began))
		})
	}
	request.Wait()
	return times
}

func get(web *httptest.Server, path string) error {
	r, err := http.NewRequest(http.MethodGet, web.URL+"/api/v1"+path, http.NoBody)
	if err != nil {
		return err
	}
	r.SetBasicAuth("admin", "admin")
	resp, err := web.Client().Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s, %v", path, resp.Status, err) //nolint:errorlint // there may be none
	}
	return nil
}
