package storage

import (
	"bytes"
	"runtime"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// Who reads a large message that somebody has gets the same payload, and the store does not
// keep it.
func TestLargeBodiesAreShared(t *testing.T) {
	t.Parallel()
	var held bodyCache
	read := func() *mqtt.StoredBody {
		record := append([]byte("properties"), bytes.Repeat([]byte("p"), minCachedPayload)...)
		return &mqtt.StoredBody{Topic: "t", Properties: record[:10:10], Payload: record[10:]}
	}
	first, second, small := read(), read(), &mqtt.StoredBody{Payload: []byte("small")}
	held.add(1, first)
	held.add(1, second) // it was read at the same time
	held.add(2, small)
	var found mqtt.StoredBody
	if !held.find(1, &found) || held.find(2, new(mqtt.StoredBody)) {
		t.Fatal("the large one is not found, or the small one is")
	}
	for _, body := range []*mqtt.StoredBody{second, &found} {
		if &body.Payload[0] != &first.Payload[0] || len(body.Payload) != minCachedPayload {
			t.Error("the payload is not the first one's")
		}
		if body.Topic != "t" || string(body.Properties) != "properties" {
			t.Errorf("topic %q, properties %q", body.Topic, body.Properties)
		}
	}
	runtime.KeepAlive(first)
	found = mqtt.StoredBody{}
	for began := time.Now(); ; <-time.After(time.Millisecond) {
		runtime.GC()
		held.mu.Lock()
		left := len(held.list)
		held.mu.Unlock()
		if left == 0 {
			return
		}
		if time.Since(began) > time.Minute {
			t.Fatal("a payload is kept that nobody has")
		}
	}
}
