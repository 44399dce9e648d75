package file_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/file"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func open(t *testing.T, o file.Options) (*file.Target, *bridgetest.Link) {
	t.Helper()
	target, err := file.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return target, bridgetest.Open(t, target)
}

// send sends messages one after the other, so that each is a batch, and returns the last error.
func send(t *testing.T, target bridge.Target, messages ...*bridge.Message) (last error) {
	t.Helper()
	for _, m := range messages {
		last = bridgetest.Send(t, target, m)[0]
	}
	return last
}

func from(client, payload string) *bridge.Message {
	return &bridge.Message{
		Event: bridge.Published, At: time.Date(2026, 1, 31, 12, 0, 0, 5e6, time.UTC),
		ClientID: client, Topic: "site/1", Payload: []byte(payload), QoS: 1,
	}
}

var times = regexp.MustCompile(`-\d{8}-\d{6}\.\d{3}\.jsonl$`)

// contents are the names of the files in a directory, without their times, with what is in
// them.
func contents(t *testing.T, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, times.ReplaceAllString(e.Name(), "")+": "+string(text))
	}
	return all
}

func TestLines(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ payload, message, want string }{
		{"", "on", `{"event":"published","at":"2026-01-31T12:00:00.005Z","client_id":"pump","topic":"site/1","qos":1,"payload":"on"}`},
		{`{"at": ${at}, "temp": ${payload.temp}}`, `{"temp":21.5}`, `{"at": "2026-01-31T12:00:00.005Z", "temp": 21.5}`},
		{"${payload}", "{\n\"a\": \"\\n\"\r\n}", `{ "a": "\n"  }`},
		{"${payload}", "a\n{}", `"a\n{}"`},
	} {
		dir := filepath.Join(t.TempDir(), "made", "here")
		target, link := open(t, file.Options{Directory: dir, Name: "x", Payload: tt.payload})
		link.AwaitUp(t)
		if err := send(t, target, from("pump", tt.message)); err != nil {
			t.Error(err)
		}
		if have := contents(t, dir); !slices.Equal(have, []string{"x: " + tt.want + "\n"}) {
			t.Errorf("have %q\nwant %q", have, tt.want)
		}
	}
}

// TestNames has clients whose names would lead out of the directory, or to the file of
// another.
func TestNames(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	outer, err := os.ReadDir(filepath.Dir(dir))
	if err != nil {
		t.Fatal(err)
	}
	target, _ := open(t, file.Options{Directory: dir, Name: "${client_id}", Payload: "[]", MaximumNames: 9})
	for _, name := range []string{"../../up", "..", "/etc/passwd", `c:\x`, "-rf", "", "a", "a-20260131-120000.000.jsonl", "nul\x00"} {
		if err := send(t, target, from(name, "")); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	want := []string{
		"%2Fetc%2Fpasswd", "_", "_-rf", "_..", "_..%2F..%2Fup", "a", "a-20260131-120000.000.jsonl", "c%3A%5Cx", "nul%00",
	}
	have := contents(t, dir)
	for i := range have {
		have[i] = strings.TrimSuffix(have[i], ": []\n")
	}
	slices.Sort(have)
	slices.Sort(want)
	if !slices.Equal(have, want) {
		t.Errorf("have %q\nwant %q", have, want)
	}
	if now, err := os.ReadDir(filepath.Dir(dir)); err != nil || len(now) != len(outer) {
		t.Errorf("beside the directory: %v, %v", now, err)
	}
	for name, want := range map[string]string{"one more": "maximum_names (9)", strings.Repeat("x", 300): "300 characters exceed"} {
		if err := send(t, target, from(name, "")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	if err := send(t, target, from("a", "")); err != nil {
		t.Error(err)
	}
}

// TestRotation writes lines of 4 bytes, and begins anew in between as after a restart.
func TestRotation(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	stranger := filepath.Join(dir, "x-notes.jsonl")
	if err := os.WriteFile(stranger, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var removed int64
	for _, numbers := range []string{"101 102 103", "104 105", "106 107"} {
		target, _ := open(t, file.Options{Directory: dir, Name: "x", Payload: "${payload}", MaximumSize: 8, MaximumFiles: 2})
		for n := range strings.FieldsSeq(numbers) {
			if err := send(t, target, from("pump", n)); err != nil {
				t.Error(err)
			}
		}
		if err := target.Close(t.Context()); err != nil {
			t.Error(err)
		}
		removed += target.Removed()
	}
	if removed != 2 {
		t.Errorf("%d files count as removed, want 2", removed)
	}
	if have, want := contents(t, dir), []string{"x: 105\n106\n", "x: 107\n", "x-notes.jsonl: "}; !slices.Equal(have, want) {
		t.Errorf("have %q, want %q", have, want)
	}
}

// TestOldAndTornFiles begins a new file where the last one is old, or ends within a line.
func TestOldAndTornFiles(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"x-20200101-000000.000.jsonl":                                    "1\n",
		"x-" + time.Now().UTC().Format("20060102-150405.000") + ".jsonl": "1\n{",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		target, _ := open(t, file.Options{Directory: dir, Name: "x", Payload: "${payload}"})
		if err := send(t, target, from("pump", "2")); err != nil {
			t.Error(err)
		}
		if have := contents(t, dir); !slices.Equal(have, []string{"x: " + text, "x: 2\n"}) {
			t.Errorf("%s: have %q", name, have)
		}
	}
}

// TestDirectoryUnavailable has a file in the place of the directory, then the directory, which is
// removed later.
func TestDirectoryUnavailable(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "d")
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	target, link := open(t, file.Options{Directory: dir, Name: "x", Payload: "${payload}"})
	done := make(chan error)
	go func() { done <- send(t, target, from("pump", "1")) }()
	link.Await(t, func(state error, _ []*packets.Publish) bool {
		return state != nil && strings.Contains(state.Error(), dir)
	})
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
	link.AwaitUp(t)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := send(t, target, from("pump", "2")); err != nil {
		t.Error(err)
	}
	if have := contents(t, dir); !slices.Equal(have, []string{"x: 2\n"}) {
		t.Errorf("have %q", have)
	}
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := send(t, target, from("pump", "3")); err != nil {
		t.Error(err)
	}
	if have := contents(t, dir); !slices.Equal(have, []string{"x: 3\n"}) {
		t.Errorf("have %q", have)
	}
}

// TestNamesRemoved has room for another name when the files of one were moved away.
func TestNamesRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		target, _ := open(t, file.Options{Directory: dir, Name: "${client_id}", Payload: "${payload}", MaximumNames: 1})
		if err := send(t, target, from("a", "1")); err != nil {
			t.Error(err)
		}
		if err := send(t, target, from("b", "2")); err == nil {
			t.Error("a second name is not refused")
		}
		if err := os.Remove(filepath.Join(dir, "a-20000101-000000.000.jsonl")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) //nolint:forbidigo // fake time, in which the directory is read again
		if err := send(t, target, from("b", "3")); err != nil {
			t.Error(err)
		}
	})
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]file.Options{
		"directory: a value is required": {Name: "x"},
		"name: a value is required":      {Directory: "d"},
		"file name without a path":       {Directory: "d", Name: "a/${topic}"},
		"name: column 1":                 {Directory: "d", Name: "${x}"},
		"payload: column 2":              {Directory: "d", Name: "x", Payload: "{a}"},
		"must not be negative":           {Directory: "d", Name: "x", MaximumSize: -1},
	} {
		if _, err := file.New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// BenchmarkLines writes messages of one name.
func BenchmarkLines(b *testing.B) {
	target, err := file.New(file.Options{Directory: b.TempDir(), Name: "x"})
	if err != nil {
		b.Fatal(err)
	}
	if err := target.Open(bridgetest.NewLink()); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	m := from("pump", strings.Repeat("x", 256))
	for b.Loop() {
		target.Send(m, func(err error) {
			if err != nil {
				b.Error(err)
			}
		})
	}
	if err := target.Close(b.Context()); err != nil { // which waits for all
		b.Fatal(err)
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "lines/s")
}

// A name whose file cannot be written, for a reason that is not the disk's, holds up no other.
func TestNameThatFails(t *testing.T) {
	t.Parallel()
	need.Unix(t, "EISDIR")
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "odd-29990101-000000.000.jsonl"), 0o700); err != nil {
		t.Fatal(err)
	}
	target, err := file.New(file.Options{Directory: dir, Name: "${topic}"})
	if err != nil {
		t.Fatal(err)
	}
	refused := bridgetest.Load{Devices: 2, Messages: 2000}.AmongRefused(t, target, "", func(pk *packets.Publish) { pk.Topic = "odd" })
	if !strings.Contains(refused[0].Reason, "is a directory") {
		t.Errorf("the reason is %q", refused[0].Reason)
	}
}

func TestNoFileIsDeletedByDefault(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for day := 1; day <= 31; day++ {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("x-202001%02d-000000.000.jsonl", day)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	target, _ := open(t, file.Options{Directory: dir, Name: "x"})
	if err := send(t, target, from("pump", "1")); err != nil {
		t.Fatal(err)
	}
	if have := contents(t, dir); len(have) != 32 {
		t.Errorf("%d files are left, want 32", len(have))
	}
}
