package crash

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/testport"
)

// userBroker is a single broker or a cluster with a user database.
type userBroker struct {
	t          *testing.T
	ctx        context.Context
	apis       map[*Process]string
	rolledBack chan struct{} // capacity 1; a node has logged the rollback of an import

	dial    dialer
	leader  func() *Process
	restart func() error // returns when clients are served after the leader was killed
}

func newUserBroker(t *testing.T, nodes ...*Process) *userBroker {
	t.Helper()
	b := &userBroker{t: t, ctx: testContext(t), apis: map[*Process]string{}, rolledBack: make(chan struct{}, 1)}
	for _, p := range nodes {
		b.apis[p] = testport.Address(t)
		p.Args = append(p.Args, "--admin", b.apis[p])
		p.Env = append([]string{"LINNET_ACCESS_USER_DATABASE=true"}, p.Env...)
		next := p.onLog
		p.onLog = func(message string) {
			if next != nil {
				next(message)
			}
			if message == "rolled back an unfinished import into the user database" {
				select {
				case b.rolledBack <- struct{}{}:
				default:
				}
			}
		}
		t.Cleanup(func() { b.must(p.End()) })
	}
	return b
}

func startUserBroker(t *testing.T, p *Process) *userBroker {
	t.Helper()
	b := newUserBroker(t, p)
	b.leader = func() *Process { return p }
	b.restart = func() (err error) {
		b.dial, err = p.Start(b.ctx)
		return err
	}
	b.must(b.restart())
	return b
}

func startUserCluster(t *testing.T, p *Process) *userBroker {
	t.Helper()
	c := &Cluster{Program: p.Program, Env: p.Env, Dir: p.Dir}
	if err := c.prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	b := newUserBroker(t, c.nodes[0].Process, c.nodes[1].Process, c.nodes[2].Process)
	b.dial = c.dial
	b.leader = func() *Process { return c.nodes[c.leader.Load()].Process }
	// The killed node restarts only after another one has become the leader.
	b.restart = func() error { return errors.Join(c.awaitService(b.ctx), c.restore(), c.awaitEveryNode(b.ctx)) }
	b.must(errors.Join(c.restore(), c.awaitEveryNode(b.ctx)))
	return b
}

func (b *userBroker) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatalf("%v\n%s", err, b.leader().Log())
	}
}

// retry calls f until it succeeds, because an overloaded cluster may elect another leader at any time. A single
// broker gets one attempt.
func (b *userBroker) retry(f func() error) {
	b.t.Helper()
	err := f()
	for err != nil && len(b.apis) > 1 {
		select {
		case <-time.After(100 * time.Millisecond):
			err = f()
		case <-b.ctx.Done():
			b.must(err)
		}
	}
	b.must(err)
}

// request calls a route of the user database on a node. Any status other than success is an error.
func (b *userBroker) request(node *Process, method, path string, body io.Reader) ([]byte, error) {
	secret, err := os.ReadFile(filepath.Join(node.Dir, "admin-secret"))
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(b.ctx, method, "http://"+b.apis[node]+"/api/v1/user-database/"+path, body)
	if err != nil {
		return nil, err
	}
	r.Close = true // a pooled connection could belong to a killed process
	r.SetBasicAuth("admin", string(bytes.TrimSpace(secret)))
	r.Header.Set("Content-Type", "application/json")
	if path == "import" {
		r.Header.Set("Content-Type", "application/x-ndjson")
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return text, err
}

// call is like request, for a request to the leader that must succeed.
func (b *userBroker) call(method, path, body string) (response []byte) {
	b.t.Helper()
	b.retry(func() (err error) {
		response, err = b.request(b.leader(), method, path, bytes.NewBufferString(body))
		return err
	})
	return response
}
