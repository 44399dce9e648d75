package recorder

import (
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/internal/format"
)

func newRecorder(s *mqtt.Server) *Recorder {
	return New(Options{Server: s, Logger: slog.New(slog.DiscardHandler), OnSample: func(time.Time) {}})
}

// hook reports a server's connections to a Recorder.
type hook struct{ r *Recorder }

func (hook) ID() string { return "recorder" }

func (h hook) OnSessionEstablished(cl *mqtt.Client, _ *packets.Connect) { h.r.Connected(cl) }

func (h hook) OnDisconnect(cl *mqtt.Client, err error, expire bool) {
	h.r.Disconnected(cl, err, expire)
}

// A connection that lasts is noted once, and its note is replaced or deleted with it.
func TestOpenConnectionRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		r := newRecorder(server.Server)
		if err := server.AddHook(hook{r}, nil); err != nil {
			t.Fatal(err)
		}
		expect := func(want string) {
			t.Helper()
			synctest.Wait()
			var got []string
			for _, n := range r.open.unsaved() {
				if id, ok := strings.CutPrefix(n.Key, openPrefix); ok {
					got = append(got, fmt.Sprint(id, " ", n.Value != nil))
				}
			}
			if strings.Join(got, ", ") != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		mqtttest.Dial(t, server, mqtttest.Connect("brief")).Disconnect(packets.CodeSuccess)
		mqtttest.Dial(t, server, mqtttest.Connect("a"))
		expect("a true")
		expect("")
		again := mqtttest.Dial(t, server, mqtttest.Connect("a"))
		expect("a true")
		again.Disconnect(packets.CodeSuccess)
		expect("a false")
		expect("")
	})
}

// Once the lists are full, a client that comes once takes little new memory, and inherits nothing.
func TestTransientClientsAreCheap(t *testing.T) { // not parallel: it counts what the process allocates
	x := newRecorder(mqtt.New(nil))
	if err := x.clients.load(mqtt.New(nil).Notebook(notebookName)); err != nil {
		t.Fatal(err)
	}
	const warm, counted = 2000, 10_000
	var before, after runtime.MemStats
	for i := range warm + counted {
		if i == warm {
			runtime.ReadMemStats(&before)
		}
		id := strconv.Itoa(i)
		x.record(&connectionEnd{Connection{ClientID: id, Username: id, Ended: true}, id})
	}
	runtime.ReadMemStats(&after)
	each := (after.TotalAlloc - before.TotalAlloc) / counted
	if t.Logf("%d bytes for each", each); each > 400 {
		t.Error("want at most 400")
	}
	for id, r := range x.clients.records {
		if len(r.Reasons) != 1 || len(r.Ends) != 1 || r.Reasons[0].Username != id || r.Ends[0].Username != id {
			t.Fatalf("%+v", r)
		}
	}
}

func TestRecordIsBounded(t *testing.T) {
	t.Parallel()
	var r clientRecord
	for i := range 30 {
		r.count(&Connection{Refused: i >= 10}, causeOf(fmt.Errorf("read tcp 127.0.0.1:%d: cause %d", i, i/2)))
	}
	var causes []string
	for _, t := range r.Reasons {
		causes = append(causes, fmt.Sprint(t.Cause, "x", t.Count))
	}
	if got := strings.ReplaceAll(strings.Join(causes, " "), "cause ", ""); got != "14x2 13x2 12x2 11x2 4x2 3x2 2x2 1x2" || len(r.Ends) != maximumEnds {
		t.Errorf("%s, and %d ends", got, len(r.Ends))
	}
}

func TestSummary(t *testing.T) {
	t.Parallel()
	got := summary([]Point{
		{Seconds: 60, ClientsConnected: 100, MessagesReceived: 10, Dropped: 1, HandOver: Latency{3, 1, 2}},
		{Seconds: 20, ClientsConnected: 20, MessagesReceived: 50, Dropped: 2, HandOver: Latency{1, 5, 9}},
	})
	if want := (Point{Seconds: 80, ClientsConnected: 80, MessagesReceived: 20, Dropped: 3, HandOver: Latency{4, 2, 9}}); got != want {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

// A journal goes round in the notebook, over restarts and with entries that came while it was read.
func TestJournalWrapsAround(t *testing.T) {
	t.Parallel()
	book := mqtt.New(nil).Notebook("test")
	n := 0
	for _, more := range []int{2, 0, 1, 3, 9, 1} {
		x := newJournal[int]("n", 4)
		for range more {
			n++
			x.add(-n)
			x.put(n, func(*int) bool { return true })
		}
		if err := x.load(book); err != nil {
			t.Fatal(err)
		}
		want := slices.DeleteFunc([]int{n - 3, n - 2, n - 1, n}, func(v int) bool { return v < 1 })
		if err := book.Write(t.Context(), x.unsaved()...); err != nil || !slices.Equal(x.list(nil), want) || len(x.unsaved()) > 0 {
			t.Errorf("%v, want %v; %v", x.list(nil), want, err)
		}
	}
}

func TestRecentIsBounded(t *testing.T) {
	t.Parallel()
	x := newJournal[int]("n", RecentLimit)
	for i := range RecentLimit + 5 {
		x.add(i)
	}
	if list := x.list(nil); len(list) != RecentLimit || list[0] != 5 || list[RecentLimit-1] != RecentLimit+4 {
		t.Errorf("%d are kept, from %d to %d", len(list), list[0], list[len(list)-1])
	}
	if got := format.Truncate(strings.Repeat("n", 70_000)); len(got) > 1100 {
		t.Errorf("a name of %d bytes is kept", len(got))
	}
}
