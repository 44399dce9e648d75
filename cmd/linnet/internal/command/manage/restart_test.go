package manage

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

func TestUpgradeRequestLostInElection(t *testing.T) {
	t.Parallel()
	var elections atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			elections.Add(1)
			panic(http.ErrAbortHandler)
		}
		_, _ = fmt.Fprintf(w, `{"pid":1,"started":"2026-01-01T00:00:0%dZ"}`, elections.Load())
	}))
	t.Cleanup(server.Close)
	cmd := newUpgrade(cli.Streams{Out: io.Discard, Err: io.Discard})
	cmd.SetArgs([]string{"--api", server.URL, "--api-key", "k"})
	if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, errUnconfirmed) {
		t.Error(err)
	}
}
