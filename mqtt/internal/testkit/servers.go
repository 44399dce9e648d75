package testkit

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func WantPurge(t *testing.T, s *mqtttest.Server, filter string, want mqtt.PurgeResult) {
	t.Helper()
	if got, err := s.PurgeQueue(t.Context(), "d", filter); err != nil || got != want {
		t.Errorf("purge %q: %+v, %v; want %+v", filter, got, err, want)
	}
}

// HeapInUse is the memory in use without garbage.
func HeapInUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// OpenWindow is for tests whose clients receive many messages before they acknowledge any.
var OpenWindow = mqtt.Capabilities{InitialInflight: 65535}

// FlowServer starts a server and a publisher, and client "c" who subscribes to "t".
func FlowServer(t *testing.T, opts *mqtt.Options, connect *packets.Connect) (s *mqtttest.Server, c, pub *mqtttest.Client) {
	t.Helper()
	s = mqtttest.NewServerWith(t, opts)
	c = mqtttest.Dial(t, s, connect)
	c.Subscribe("t", 2)
	return s, c, mqtttest.Dial(t, s, CleanConnect(connect.Version, "pub"))
}

// Watched returns what was counted for a filter.
func Watched(t *testing.T, s *mqtttest.Server, filter string) mqtt.TopicTraffic {
	t.Helper()
	for _, w := range s.Watched() {
		if w.Filter == filter {
			if w.Since.IsZero() || time.Since(w.Since) < 0 {
				t.Errorf("%s: watched since %v", filter, w.Since)
			}
			w.Since = time.Time{}
			return w
		}
	}
	t.Fatalf("%s is not watched: %v", filter, s.Watched())
	return mqtt.TopicTraffic{}
}

func Watch(t *testing.T, s *mqtttest.Server, filters ...string) {
	t.Helper()
	for _, filter := range filters {
		if err := s.Watch(filter); err != nil {
			t.Fatal(err)
		}
	}
}

// QuietOptions are options without $SYS messages, which would ring hooks and bells.
func QuietOptions() *mqtt.Options { return &mqtt.Options{SysTopicResendInterval: -1} }

// NewServer starts a broker without $SYS topics.
func NewServer(t testing.TB, hooks ...any) *mqtttest.Server {
	t.Helper()
	return mqtttest.NewServerWith(t, QuietOptions(), hooks...)
}

// RefusedOnce checks the counter of a Reason Code.
func RefusedOnce(t *testing.T, s *mqtttest.Server, code packets.Code) {
	t.Helper()
	synctest.Wait()
	if n := s.Stats().Refused[code.String()]; n != 1 {
		t.Errorf("Stats().Refused[%q] is %d, want 1", code, n)
	}
}

// QuietServer is a server without $SYS topics, so that years cost little.
func QuietServer(t *testing.T, hooks ...any) *mqtttest.Server {
	t.Helper()
	return mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}, hooks...)
}
