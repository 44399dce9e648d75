package rest

import (
	"runtime"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// deleteAll deletes page by page, as the description asks for.
func deleteAll(a *testAPI, path string) (deleted int) {
	a.t.Helper()
	for cursor := ""; ; {
		page := want[apitypes.DeletedPage](a, 200, "DELETE", path+"&limit=2"+cursor, "")
		if deleted += page.Deleted; page.Next == "" {
			return deleted
		}
		cursor = "&cursor=" + page.Next
	}
}

func TestClearRetained(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	for _, topic := range []string{"app/1/x", "app/2/x", "app/3/x", "app/3/y", "app/x"} {
		if err := a.server.Publish(topic, []byte("1"), true, 0); err != nil {
			t.Fatal(err)
		}
	}
	if n := deleteAll(a, "/api/v1/retained?filter=app%2F%2B%2Fx"); n != 3 {
		t.Errorf("%d deleted, want 3", n)
	}
	for topic, want := range map[string]bool{"app/1/x": false, "app/3/x": false, "app/3/y": true, "app/x": true} {
		if _, ok := a.server.RetainedMessage(topic); ok != want {
			t.Errorf("%s is there: %t, want %t", topic, ok, want)
		}
	}
	if status, _ := a.text("DELETE", "/api/v1/retained", ""); status != 422 {
		t.Errorf("without a filter: %d", status)
	}
}

func TestDeleteClients(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	for _, id := range []string{"old1", "old2", "old3", "new"} {
		a.lasting(id).Close()
		for end := time.Now().Add(mqtttest.Patience); ; runtime.Gosched() { // a connected session ends only later
			if info, _ := a.server.Session(id); !info.Connected {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("%s is still connected", id)
			}
		}
	}
	mqtttest.Dial(t, a.server, mqtttest.Connect("old-connected"))
	if status, _ := a.text("DELETE", "/api/v1/clients?limit=5", ""); status != 422 {
		t.Errorf("without a selection: %d", status)
	}
	if status, _ := a.text("DELETE", "/api/v1/clients?search=old", "", as(a.token(apitypes.ScopeRead))); status != 403 {
		t.Errorf("with a key that may only read: %d", status)
	}
	if n := deleteAll(a, "/api/v1/clients?search=old"); n != 4 {
		t.Errorf("%d deleted, want 4", n)
	}
	if _, ok := a.server.Session("new"); !ok {
		t.Error("a session that was not selected is gone")
	}
	if n := a.server.SessionCount(); n > 2 { // the connected one may be ending
		t.Errorf("%d sessions are left", n)
	}
}
