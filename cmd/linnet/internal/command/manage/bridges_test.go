package manage

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestBridgeStates(t *testing.T) {
	t.Parallel()
	for want, b := range map[string]*apitypes.Bridge{"not connected": {}, "connected": {Connected: true}, "degraded": {Degraded: true}} {
		if got := bridgeCells(b); !slices.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestBridgeWarnings(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"clients":[{"client_id":"linnet:bridge:ab","queued":2,"inflight":1}],"rules":[{"name":"r","to":[{"bridge":"ab"}]}]}`)
	}))
	defer server.Close()
	for args, want := range map[string]string{"delete ab": "with 3 messages", "delete a": "", "pause ab": "rule r ", "pause a": "", "resume ab": ""} {
		var out strings.Builder
		cmd := newBridges(cli.Streams{Out: io.Discard, Err: io.Discard})
		cmd.SetErr(&out)
		cmd.SetArgs(append(strings.Fields(args), "--api", server.URL, "--api-key", "k"))
		if err := cmd.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), want) || want == "" && out.Len() > 0 {
			t.Errorf("%s: got %q, %v; want %q", args, out.String(), err, want)
		}
	}
}
