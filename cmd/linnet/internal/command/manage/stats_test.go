package manage

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

// Nothing of Go's own notation is shown.
func TestShowObject(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	err := showObject(&b, false, json.RawMessage(`{"a":null,"by_qos":[1,2],"deliveries":{"dropped":{"hook":0,"expired":3},"matched":5},"text":"x\u001by","n":1234567}`))
	want := `a           none
by_qos      [1 2]
deliveries  dropped: expired 3, hook 0
deliveries  matched: 5
n           1234567
text        "x\x1by"
`
	if err != nil || b.String() != want {
		t.Errorf("%v, have\n%s\nwant\n%s", err, b.String(), want)
	}
}

func TestStatsSummarySeparatesInternalSessions(t *testing.T) {
	t.Parallel()
	for want, pages := range map[string]map[string]string{ // pages of /clients, by cursor
		"4 connected (peak 9), 3 offline sessions; includes bridges and rules\nsubscriptions": nil,
		"4 connected (peak 9), 3 offline sessions\nsubscriptions":                             {"": `{"clients":[{"client_id":"my-linnet:1","connected":true}]}`},
		"2 connected (peak 9 including internal), 1 offline session\ninternal       2 connected, 2 offline (": {
			"":  `{"clients":[{"client_id":"linnet:bridge:a","connected":true},{"client_id":"linnet:bridge:b"}],"next":"2"}`,
			"2": `{"clients":[{"client_id":"linnet:bridge:rule:r","connected":true},{"client_id":"linnet:bridge:c"}]}`,
		},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch query := r.URL.Query(); {
			case r.URL.Path == "/api/v1/stats":
				_, _ = io.WriteString(w, `{"clients_connected":4,"clients_maximum":9,"sessions_offline":3}`)
			case pages == nil:
				w.WriteHeader(http.StatusServiceUnavailable)
			default:
				_, _ = io.WriteString(w, pages[query.Get("cursor")])
			}
		}))
		t.Cleanup(server.Close)
		var out strings.Builder
		cmd := newStats(cli.Streams{Out: &out, Err: io.Discard})
		cmd.SetArgs([]string{"--api", server.URL, "--api-key", "k"})
		if err := cmd.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%v, have\n%s\nwant\n%s", err, out.String(), want)
		}
	}
}
