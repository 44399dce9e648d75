package manage

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
)

func TestStatusWaitsForTheLinksBetweenOtherMembers(t *testing.T) {
	t.Parallel()
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		unlinked := ""
		if asked.Add(1) == 1 {
			unlinked = `"b"`
		}
		_, _ = fmt.Fprintf(w, `{"member":"a","members":[{"name":"a","state":"here"},{"name":"b","state":"linked"},{"name":"c","state":"linked","unlinked":[%s]}]}`, unlinked)
	}))
	t.Cleanup(server.Close)
	var out bytes.Buffer
	cmd := newMembersStatus(cli.Streams{Out: &out, Err: &out})
	cmd.SetArgs([]string{"--wait", "1m", "--api", server.URL, "--api-key", "k"})
	if err := cmd.ExecuteContext(t.Context()); err != nil || asked.Load() != 2 {
		t.Errorf("%v after %d questions, want success after 2:\n%s", err, asked.Load(), &out)
	}
}
