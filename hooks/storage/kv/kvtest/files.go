package kvtest

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// OpenFiles opens the store in dir as Open does, or returns why it cannot be opened.
type OpenFiles func(dir string) (kv.KV, error)

// RunFiles tests the failure behavior of an engine that uses local files: the process is killed, the disk is
// full, or the store is opened twice, closed or copied during writes. An engine that cannot tolerate others
// filling the disk while it writes passes resting, which reports whether it is currently idle in dir. Other
// engines pass nil.
func RunFiles(t *testing.T, open OpenFiles, resting func(dir string) bool) {
	for _, test := range []struct {
		name string
		run  func(*testing.T, OpenFiles)
	}{
		{"opened twice", testLocked},
		{"snapshot", testCopy},
		{"killed at rest", testKilled},
		{"full disk", func(t *testing.T, open OpenFiles) { testFullDisk(t, open, resting) }},
		{"restarts under load", testRestarts},
		{"snapshot under load", testSnapshot},
	} {
		t.Run(test.name, func(t *testing.T) { t.Parallel(); test.run(t, open) })
	}
}

// victimDir is the environment variable that makes the test binary act as the process to be killed.
const victimDir = "KVTEST_VICTIM_DIR"

// testLocked checks that a store has one owner, and that the error for a second one names the store.
func testLocked(t *testing.T, open OpenFiles) {
	dir := t.TempDir()
	store := mustOpen(t, open, dir)
	if _, err := open(dir); !errors.Is(err, kv.ErrLocked) || !strings.Contains(err.Error(), dir) {
		t.Errorf("second Open = %v; want ErrLocked with the directory", err)
	}
	mustClose(t, store)
}

// testCopy checks that a snapshot captures the store's state, and never overwrites a directory.
func testCopy(t *testing.T, open OpenFiles) {
	store := mustOpen(t, open, filepath.Join(t.TempDir(), "store"))
	source, ok := store.(kv.Snapshotter)
	if !ok {
		t.Fatalf("%T makes no snapshots", store)
	}
	apply := func(value string) {
		if err := store.Apply(fill("a", value), true); err != nil {
			t.Fatal(err)
		}
	}
	apply("1")
	copied := filepath.Join(t.TempDir(), "copy")
	if err := source.Snapshot(copied); err != nil {
		t.Fatal(err)
	}
	apply("2")
	if err := source.Snapshot(copied); err == nil {
		t.Error("Snapshot over another succeeded")
	}
	apply("3") // that did not fail the store
	if s, ok := store.(kv.Stater); ok && s.Stats().DiskBytes == 0 {
		t.Error("no size")
	}
	mustClose(t, store)
	snapshot := mustOpen(t, open, copied)
	if v, err := snapshot.Get([]byte("a"), nil); err != nil || string(v) != "1" {
		t.Errorf("in the snapshot a = %q, %v; want 1", v, err)
	}
	mustClose(t, snapshot)
}

// testKilled checks that a non-durable Apply survives a kill, even if nothing is written after it.
func testKilled(t *testing.T, open OpenFiles) {
	if dir := os.Getenv(victimDir); dir != "" {
		runVictim(t, open, dir)
		return
	}
	dir := filepath.Join(t.TempDir(), "store")
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	victim := exec.CommandContext(t.Context(), program, "-test.run="+only) //nolint:gosec // this test's own binary
	victim.Env = append(victim.Environ(), victimDir+"="+dir)
	life, err := victim.StdinPipe() // the victim exits when this process does
	if err != nil {
		t.Fatal(err)
	}
	out, err := victim.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(out).ReadString('\n')
	if err := victim.Process.Kill(); err != nil || line != "applied\n" {
		rest, _ := io.ReadAll(out)
		t.Fatalf("%v; the process said %s%s", err, line, rest)
	}
	_, _ = victim.Wait(), life.Close() // it was killed
	store := mustOpen(t, open, dir)
	for i := range victimKeys {
		wantValue(t, store, fmt.Sprint("k", i), "v")
	}
	mustClose(t, store)
}

const victimKeys = 3

// runVictim is the process that testKilled kills.
func runVictim(t *testing.T, open OpenFiles, dir string) {
	store := mustOpen(t, open, dir)
	for i := range victimKeys {
		if err := store.Apply(fill(fmt.Sprint("k", i), "v"), i == 0); err != nil {
			t.Fatal(err)
		}
	}
	_, _ = os.Stdout.WriteString("applied\n")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// testFullDisk fills a small disk, makes a copy that may not fit, lets others use up the
// remaining space, and frees it again: nothing acknowledged is lost, and the store recovers
// by itself.
func testFullDisk(t *testing.T, open OpenFiles, resting func(dir string) bool) {
	disk := smallDisk(t, 192<<20)
	dir := filepath.Join(disk, "store")
	c := mustCommit(t, open, dir)
	value := make([]byte, 100<<10)
	_, _ = rand.Read(value) // never fails
	n := 0
	for ; n < 2000; n++ {
		if err := submit(c, fill(key(n), string(value))); errors.Is(err, kv.ErrNoSpace) {
			break
		} else if err != nil {
			t.Fatalf("Submit %d: %v", n, err)
		}
	}
	if n < 100 || n == 2000 {
		t.Fatalf("the disk was full after %d records of %d bytes", n, len(value))
	}
	if err := c.Snapshot(filepath.Join(disk, "copy")); err != nil && !errors.Is(err, kv.ErrNoSpace) {
		t.Fatalf("Snapshot on a full disk: %v", err)
	}
	if err := os.RemoveAll(filepath.Join(disk, "copy")); err != nil {
		t.Fatal(err)
	}
	if resting != nil {
		awaitIdle(t, dir, resting)
	}
	ballast := fillUp(t, disk)
	for i := range 20 {
		if err := submit(c, fill("refused", string(value))); err == nil {
			t.Fatalf("Submit %d succeeded on a full disk", i)
		}
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	until(t, "a removal", func() bool {
		var b kv.Batch
		b.Delete([]byte(key(0)))
		return submit(c, &b) == nil
	})
	for i := 1; i < n; i++ {
		if got, err := c.Get([]byte(key(i)), nil); err != nil || !bytes.Equal(got, value) {
			t.Fatalf("record %d of %d: %d bytes, %v", i, n, len(got), err)
		}
	}
	var b kv.Batch
	b.DeleteRange([]byte(key(0)), []byte(key(n)))
	if err := submit(c, &b); err != nil {
		t.Fatalf("Submit of a removal: %v", err)
	}
	until(t, "room for new records", func() bool { return submit(c, fill("new", string(value))) == nil })
	mustCloseCommitter(t, c)
	c = mustCommit(t, open, dir)
	if got, err := c.Get([]byte("new"), nil); err != nil || !bytes.Equal(got, value) {
		t.Errorf("after a restart: %d bytes, %v", len(got), err)
	}
	mustCloseCommitter(t, c)
}

// awaitIdle waits until a store is idle and its files have not changed for a second: reclaiming space on a
// full disk starts by itself.
func awaitIdle(t *testing.T, dir string, resting func(dir string) bool) {
	t.Helper()
	before, same := "", 0
	until(t, "rest", func() bool {
		var now strings.Builder
		entries, _ := os.ReadDir(dir) // a file removed meanwhile counts as a change
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				fmt.Fprintln(&now, e.Name(), info.Size(), info.ModTime())
			}
		}
		if same++; now.String() != before || !resting(dir) {
			before, same = now.String(), 0
		}
		return same == 100
	})
}

func key(n int) string { return fmt.Sprintf("k%06d", n) }

// fillUp writes a file until the disk has no room.
func fillUp(t *testing.T, disk string) (name string) {
	t.Helper()
	f, err := os.Create(filepath.Join(disk, "ballast"))
	if err != nil {
		t.Fatal(err)
	}
	for size := 1 << 20; size >= 1; {
		if _, err := f.Write(make([]byte, size)); err != nil {
			size /= 16
		}
	}
	_ = f.Close() // it is as full as can be
	return f.Name()
}

// load writes until the Committer is closed, and returns how many records of each writer
// were acknowledged.
func load(c *kv.Committer, round int) (wait func() []int) {
	done := make([]int, 4)
	var wg sync.WaitGroup
	for writer := range done {
		wg.Go(func() {
			for submit(c, fill(fmt.Sprint(round, "/", writer, "/", done[writer]), "v")) == nil {
				done[writer]++
			}
		})
	}
	return func() []int { wg.Wait(); return done }
}

func testRestarts(t *testing.T, open OpenFiles) {
	dir := filepath.Join(t.TempDir(), "store")
	var rounds [][]int
	for round := range 4 {
		c := mustCommit(t, open, dir)
		for before, writers := range rounds {
			wantAll(t, c, before, writers)
		}
		wait := load(c, round)
		until(t, "load", func() bool { return c.Stats().Submissions > 200 })
		mustCloseCommitter(t, c)
		rounds = append(rounds, wait())
	}
}

// wantAll checks for the records that load wrote in a round.
func wantAll(t *testing.T, c *kv.Committer, round int, writers []int) {
	t.Helper()
	for writer, n := range writers {
		for i := range n {
			if _, err := c.Get(fmt.Appendf(nil, "%d/%d/%d", round, writer, i), nil); err != nil {
				t.Fatalf("round %d, writer %d, record %d of %d: %v", round, writer, i, n, err)
			}
		}
	}
}

func testSnapshot(t *testing.T, open OpenFiles) {
	dir, copied := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "copy")
	c := mustCommit(t, open, dir)
	before := []int{0}
	for ; before[0] < 100; before[0]++ {
		if err := submit(c, fill(fmt.Sprint("0/0/", before[0]), "v")); err != nil {
			t.Fatal(err)
		}
	}
	wait := load(c, 1)
	until(t, "load", func() bool { return c.Stats().Submissions > 300 })
	if err := c.Snapshot(copied); err != nil {
		t.Errorf("Snapshot: %v", err)
	}
	mustCloseCommitter(t, c)
	wait()
	c = mustCommit(t, open, copied)
	wantAll(t, c, 0, before)
	mustCloseCommitter(t, c)
}

func submit(c *kv.Committer, b *kv.Batch) error {
	result := make(chan error, 1)
	c.Submit(b, kv.Sync, func(err error) { result <- err })
	return <-result
}

func mustCommit(t *testing.T, open OpenFiles, dir string) *kv.Committer {
	t.Helper()
	c, err := kv.NewCommitter(func() (kv.KV, error) { return open(dir) }, kv.Options{ReopenMax: 200 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func mustCloseCommitter(t *testing.T, c *kv.Committer) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Errorf("Close: %v", err)
	}
}

func mustOpen(t *testing.T, open OpenFiles, dir string) kv.KV {
	t.Helper()
	store, err := open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func mustClose(t *testing.T, store kv.KV) {
	t.Helper()
	if err := store.Close(); err != nil {
		t.Errorf("Close: %v", err)
	}
}

// until polls until ok returns true.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s does not come", what)
		}
	}
}
