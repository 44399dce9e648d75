package rest

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// memoryRefused are those of the bridge "factory".
type memoryRefused struct {
	mu  sync.Mutex
	all []*RefusedMessage
}

// newMemoryRefused has an event with the ID 1, and a message for each payload.
func newMemoryRefused(payloads ...string) *memoryRefused {
	m := &memoryRefused{all: []*RefusedMessage{{ID: 1, Event: "connected", ClientID: "pump", Reason: "no"}}}
	for i, payload := range payloads {
		m.all = append(m.all, &RefusedMessage{ID: uint64(i + 2), Event: "published", Reason: "no", Message: &packets.Publish{Topic: "t", Payload: []byte(payload)}})
	}
	return m
}

func (m *memoryRefused) Counts() []apitypes.RefusedCount {
	m.mu.Lock()
	defer m.mu.Unlock()
	return []apitypes.RefusedCount{{Name: "factory", Messages: len(m.all)}}
}

func (m *memoryRefused) Each(name string, from uint64, f func(*RefusedMessage) bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if name != "factory" {
		return ErrNoBridge
	}
	for _, r := range m.all {
		if r.ID >= from && !f(r) {
			break
		}
	}
	return nil
}

func (m *memoryRefused) Resend(ctx context.Context, name string, ids []uint64) (int, error) {
	return m.Delete(ctx, name, ids)
}

func (m *memoryRefused) Delete(_ context.Context, _ string, ids []uint64) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := len(m.all)
	m.all = slices.DeleteFunc(m.all, func(r *RefusedMessage) bool { return len(ids) == 0 || slices.Contains(ids, r.ID) })
	return before - len(m.all), nil
}

func TestRefusedMessages(t *testing.T) {
	t.Parallel()
	const path = "/api/v1/bridges/factory/refused"
	large := "x" + strings.Repeat("ä", 2<<20)
	a := newTestAPI(t, func(o *Options) { o.Refused = newMemoryRefused("small", large, "last") })
	for _, tt := range []struct {
		query    string
		messages int
		next     string
	}{{"?limit=2", 2, "3"}, {"", 3, "4"}, {"?cursor=4", 1, ""}, {"?preview=true", 4, ""}} {
		if page := want[refusedPage](a, 200, "GET", path+tt.query, ""); len(page.Messages) != tt.messages || page.Next != tt.next {
			t.Errorf("%s: %d messages, next %q", tt.query, len(page.Messages), page.Next)
		}
	}
	if m := want[refusedPage](a, 200, "GET", path+"?preview=true", "").Messages[2]; m.Size != len(large) || m.Message.Payload == nil || *m.Message.Payload != large[:1023] {
		t.Errorf("the preview is %+v", m.Message)
	}
	if m := want[refusedView](a, 200, "GET", path+"/2", ""); *m.Message.Payload != "small" {
		t.Errorf("message 2 is %+v", m)
	}
	for _, wrong := range []string{"", "?id=", "?id=1&all=true", "?id=x"} {
		want[any](a, 422, "DELETE", path+wrong, "")
	}
	want[any](a, 422, "GET", path+"?cursor=x", "")
	want[any](a, 404, "GET", "/api/v1/bridges/other/refused", "")
	if done := want[apitypes.RefusedDone](a, 200, "POST", path+"/resend?id=2,3", ""); done.Messages != 2 {
		t.Errorf("%d were sent again", done.Messages)
	}
	want[any](a, 404, "GET", path+"/2", "")
	if done := want[apitypes.RefusedDone](a, 200, "DELETE", path+"?all=true", ""); done.Messages != 2 || len(want[refusedCounts](a, 200, "GET", "/api/v1/refused", "").Bridges) != 0 {
		t.Errorf("%d were deleted", done.Messages)
	}
	if line := a.audit.String(); !strings.Contains(line, `"operation":"deleteRefused","bridge":"factory","messages":2`) {
		t.Errorf("the audit log has %s", line)
	}
}
