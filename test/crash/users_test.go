package crash

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// The broker, or a cluster's leader, is killed after an acknowledged import and change, and in the middle of another import.
func TestUsersSurviveAKill(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	runUsers(t, func(r *userRun) {
		r.call("PUT", "users/kept", `{"username":"kept","description":"1"}`)
		r.interruptImport(1, func() { r.must(r.leader().Kill()) })
		if got := r.descriptions()["users/kept"]; got != "1" {
			r.t.Errorf("the acknowledged user has the description %q", got)
		}
	})
}

// runUsers runs a scenario on a single broker and on a cluster, after a first import. Then it restores a backup.
func runUsers(t *testing.T, scenario func(*userRun)) {
	for name, start := range map[string]func(*testing.T, *Process) *userBroker{"single": startUserBroker, "cluster": startUserCluster} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, initial := linnet(t), filepath.Join(t.TempDir(), "users.jsonl")
			if err := os.WriteFile(initial, []byte(loginUser), 0o600); err != nil {
				t.Fatal(err)
			}
			p.Env = append(p.Env, "LINNET_ACCESS_INITIAL_USERS_FILE="+initial)
			r := &userRun{userBroker: start(t, p), random: rand.New(rand.NewPCG(1, 0))}
			r.must(os.Remove(initial)) // no later start or leader may need it
			r.call("POST", "import", importFile(0))
			scenario(r)
			r.checkBackup()
		})
	}
}

// loginUser can publish only through its group's role.
const loginUser = `{"role":{"name":"publisher","rules":[{"allow":true,"action":"publish","topic":"%u"}]}}
{"group":{"name":"staff","roles":[{"name":"publisher"}]}}
{"user":{"username":"ann","password":"correct horse","groups":[{"name":"staff"}]}}
`

// importSize is more than the database writes in one batch.
const importSize = 4500

// importFile returns an import that creates a role and a user, and replaces the other users of earlier imports.
func importFile(n int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `{"role":{"name":"import-%d","description":"%[1]d"}}`+"\n", n)
	fmt.Fprintf(&b, `{"user":{"username":"import-new-%d","description":"%[1]d"}}`+"\n", n)
	for i := range importSize - 2 {
		fmt.Fprintf(&b, `{"user":{"username":"import-%d","description":"%d","roles":[{"name":"import-%[2]d"}]}}`+"\n", i, n)
	}
	return b.String()
}

// userRun is the workload. The description of each object identifies the change that wrote it.
type userRun struct {
	*userBroker
	random   *rand.Rand
	writers  []*userWriter
	imported int // the last import that was committed
}

// beginImport returns when the leader has stored a batch of an import. Closing upload lets the import finish.
func (r *userRun) beginImport(n int) (upload *io.PipeWriter, result <-chan error) {
	r.retry(func() error {
		body, w := io.Pipe()
		done := make(chan error, 1)
		upload, result = w, done
		go func() {
			_, err := r.request(r.leader(), "POST", "import", body)
			body.CloseWithError(err)
			done <- err
		}()
		// The blank lines exceed the socket buffers, so the broker has read the file when they are sent.
		_, err := io.WriteString(w, importFile(n))
		for i, blank := 0, []byte(strings.Repeat(" ", 1<<16)+"\n"); i < 768 && err == nil; i++ {
			_, err = w.Write(blank)
		}
		return err
	})
	return upload, result
}

// interruptImport calls kill in the middle of an import, which must leave nothing.
func (r *userRun) interruptImport(n int, kill func()) {
	select {
	case <-r.rolledBack: // of an earlier round
	default:
	}
	upload, result := r.beginImport(n)
	kill()
	upload.CloseWithError(io.ErrUnexpectedEOF)
	<-result
	r.must(r.restart())
	r.check(n, 0)
	select {
	case <-r.rolledBack:
	case <-r.ctx.Done():
		r.t.Fatalf("import %d was not rolled back\n%s", n, r.leader().Log())
	}
	r.check(n, 0)
}

// killWhileWriting kills the leader after a random number of acknowledged changes. It calls shortlyBefore
// a few changes earlier.
func (r *userRun) killWhileWriting(shortlyBefore func()) {
	remaining, few := 20+r.random.IntN(60), 1+r.random.IntN(12)
	r.retry(func() (failure error) {
		leader, results := r.leader(), make(chan error)
		for _, w := range r.writers {
			go func() {
				for err := error(nil); err == nil; results <- err {
					err = w.change(r.userBroker, leader)
				}
			}()
		}
		for running := len(r.writers); running > 0; {
			if err := <-results; err != nil {
				running, failure = running-1, err
			} else if remaining--; remaining == 0 {
				r.must(leader.Kill())
			} else if remaining == few {
				shortlyBefore()
			}
		}
		if remaining > 0 {
			return failure
		}
		return nil
	})
}

// check compares the database with the acknowledged changes. allowed lists how many objects import n may have written.
func (r *userRun) check(n int, allowed ...int) {
	r.t.Helper()
	stored, byImport := r.descriptions(), map[string]int{}
	for path, description := range stored {
		if strings.Contains(path, "/import-") {
			byImport[description]++
		}
	}
	got := byImport[strconv.Itoa(n)]
	if !slices.Contains(allowed, got) {
		r.t.Fatalf("import %d left %d objects, want one of %v", n, got, allowed)
	}
	if r.t.Logf("import %d left %d objects", n, got); got > 0 {
		r.imported = n
	}
	if got, indexed := byImport[strconv.Itoa(r.imported)], r.holders(r.imported); got != importSize || indexed != importSize-2 {
		r.t.Fatalf("after import %d, import %d has %d of %d objects, and %d users are found by its role", n, r.imported, got, importSize, indexed)
	}
	for _, w := range r.writers {
		for path, possible := range w.possible {
			if !slices.Contains(possible, stored[path]) {
				r.t.Fatalf("in round %d, %s has change %q, want one of %q", n, path, stored[path], possible)
			}
			w.possible[path] = []string{stored[path]} // what has been read must not change either
		}
	}
}

// descriptions returns the description of every object, by its path.
func (b *userBroker) descriptions() map[string]string {
	all := map[string]string{}
	for line := range bytes.Lines(b.call("GET", "export", "")) {
		var entry map[string]struct{ Name, Username, Description string }
		b.must(json.Unmarshal(line, &entry))
		for kind, o := range entry {
			all[kind+"s/"+o.Name+o.Username] = o.Description
		}
	}
	return all
}

// holders counts the users with the role of an import. The database finds them through an index.
func (b *userBroker) holders(n int) (count int) {
	for cursor := ""; ; {
		var page struct {
			Items []struct{}
			Next  string
		}
		b.must(json.Unmarshal(b.call("GET", fmt.Sprintf("users?limit=1000&role=import-%d&cursor=%s", n, cursor), ""), &page))
		if count, cursor = count+len(page.Items), page.Next; cursor == "" {
			return count
		}
	}
}

// checkLogin connects as loginUser and publishes.
func (b *userBroker) checkLogin() {
	b.t.Helper()
	var response packets.Packet
	b.retry(func() error {
		connect := &packets.Connect{Version: packets.V5, ClientID: "ann", CleanStart: true, Username: "ann", Password: []byte("correct horse")}
		err := converse(b.dial, connect, &packets.Publish{Topic: "ann", QoS: 1, PacketID: 1}, func(pk packets.Packet) (packets.Packet, bool) {
			response = pk
			return nil, false
		})
		if ack, ok := response.(*packets.Puback); err == nil && (!ok || ack.Code.Failed()) {
			err = fmt.Errorf("the response to PUBLISH is %+v", response)
		}
		return err
	})
}

// checkBackup restores a backup into a new, single broker.
func (r *userRun) checkBackup() {
	run := func(args ...string) error {
		if out, err := r.leader().command(args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", args, err, out)
		}
		return nil
	}
	r.checkLogin()
	want, restored, attempts := r.call("GET", "export", ""), linnet(r.t), 0
	r.retry(func() error {
		attempts++
		dir, name := r.leader().Dir, fmt.Sprint("users-", attempts)
		if err := run("backup", name, "--data", dir); err != nil {
			return err
		}
		return run("store", "restore", "--data", restored.Dir, filepath.Join(dir, "backups", name))
	})
	b := startUserBroker(r.t, restored)
	if got := b.call("GET", "export", ""); !bytes.Equal(got, want) {
		r.t.Errorf("the restored database differs: its export has %d bytes, and the original has %d", len(got), len(want))
	}
	b.checkLogin()
}

// userWriter changes its own users, groups and roles, one at a time.
type userWriter struct {
	id, changes int
	random      *rand.Rand
	// possible has, for each path, the last acknowledged description and the unacknowledged ones after it. An
	// empty string means that the object does not exist.
	possible map[string][]string
}

func (w *userWriter) change(b *userBroker, node *Process) error {
	w.changes++
	kind := []struct{ path, nameField string }{{"users/", "username"}, {"groups/", "name"}, {"roles/", "name"}}[w.random.IntN(3)]
	name := fmt.Sprintf("writer-%d-%d", w.id, w.random.IntN(3))
	method, path, description := "PUT", kind.path+name, strconv.Itoa(w.changes)
	body := fmt.Sprintf(`{%q:%q,"description":%q}`, kind.nameField, name, description)
	if w.possible[path] == nil {
		w.possible[path] = []string{""}
	}
	if w.random.IntN(3) == 0 && !slices.Contains(w.possible[path], "") {
		method, description, body = "DELETE", "", ""
	}
	_, err := b.request(node, method, path, strings.NewReader(body))
	if err == nil {
		w.possible[path] = nil
	}
	w.possible[path] = append(w.possible[path], description)
	return err
}
