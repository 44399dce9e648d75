package rest

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// oneConn is a listener that has a single connection, and no other until Close.
type oneConn struct {
	conns chan net.Conn
	done  chan struct{}
}

func (l *oneConn) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *oneConn) Close() error {
	close(l.done)
	return nil
}

func (*oneConn) Addr() net.Addr { return &net.UnixAddr{Name: "memory", Net: "unix"} }

// TestAnswerOfLongWork has operations work for a minute on a server that gives answers ten
// seconds: who asked learns what came of it.
func TestAnswerOfLongWork(t *testing.T) {
	work := func(ctx context.Context) error {
		select {
		case <-time.After(time.Minute):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, path := range []string{"/api/v1/reload", "/api/v1/restart", "/debug/pprof/trace"} {
		t.Run(path, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, err := New(Options{
					Server: mqtttest.NewServer(t).Server, Logger: slog.New(slog.DiscardHandler), Secret: testSecret,
					Reload:  func(ctx context.Context) (apitypes.Reloaded, error) { return apitypes.Reloaded{}, work(ctx) },
					Restart: work,
					Profiles: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
						_, _ = w.Write([]byte("begin ")) // as a trace does
						_ = http.NewResponseController(w).Flush()
						_ = work(r.Context())
						_, _ = w.Write([]byte("end"))
					}),
				})
				if err != nil {
					t.Fatal(err)
				}
				defer h.Close()
				ours, theirs := net.Pipe()
				l := &oneConn{conns: make(chan net.Conn, 1), done: make(chan struct{})}
				l.conns <- theirs
				web := &http.Server{Handler: h, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second}
				go func() { _ = web.Serve(l) }()
				defer web.Close()
				method := http.MethodPost
				if strings.HasPrefix(path, "/debug/") {
					method = http.MethodGet
				}
				r, err := http.NewRequestWithContext(t.Context(), method, "http://memory"+path, http.NoBody)
				if err != nil {
					t.Fatal(err)
				}
				r.SetBasicAuth(AdminUser, testSecret)
				if err := r.Write(ours); err != nil {
					t.Fatal(err)
				}
				resp, err := http.ReadResponse(bufio.NewReader(ours), r)
				if err != nil {
					t.Fatal("no answer:", err)
				}
				defer resp.Body.Close()
				if _, err := io.Copy(io.Discard, resp.Body); err != nil {
					t.Error("a part of the answer:", err)
				}
				if resp.StatusCode != http.StatusOK {
					t.Errorf("status %d, want 200", resp.StatusCode)
				}
			})
		})
	}
}
