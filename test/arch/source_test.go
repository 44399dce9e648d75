package arch

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

func TestSourceRules(t *testing.T) {
	t.Parallel()
	root := os.DirFS("../..")
	files := 0
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		base := path.Base(name)
		switch {
		case err != nil:
			return err
		case d.IsDir() && (base == "testdata" || base == "node_modules" || base == "examples" || name != "." && base[0] == '.'):
			return fs.SkipDir
		case name == "mqtt/internal/testkit": // a part of the tests
			return fs.SkipDir
		case d.IsDir() || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		src, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		files++
		all, err := sourceComplaints(name, src)
		for _, complaint := range all {
			t.Error(complaint)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 3 {
		t.Fatalf("only %d source files found", files)
	}
}

func TestSourceComplaints(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, file, body, want string
	}{
		{"a naked goroutine", "mqtt/a.go", "go f()", "mqtt/a.go:3: a go statement"},
		{"a goroutine that is waited for", "mqtt/a.go", "wg.Go(f)", ""},
		{"an excused goroutine", "mqtt/a.go", "go f() //arch:ok ends with the process", ""},
		{"an excuse without reason", "mqtt/a.go", "go f() //arch:ok", "a go statement"},
		{"a topic split by hand", "mqtt/a.go", `_ = strings.Split(topic, "/")`, "mqtt/a.go:3: only package topics"},
		{"a topic cut by hand", "mqtt/a.go", `_, _, _ = bytes.Cut(topic, []byte{'/'})`, "only package topics"},
		{"a topic split at home", "topics/a.go", `_ = strings.Split(topic, "/")`, ""},
		{"a time without its monotonic part", "mqtt/a.go", `_ = t.Round(0)`, "mqtt/a.go:3: timers go by the monotonic clock"},
		{"a deadline in seconds since 1970", "hooks/limits/a.go", `until = time.Now().Unix() + 60`, "timers go by"},
		{"a wall clock time at home", "mqtt/internal/clock/clock.go", `_ = t.UnixNano()`, ""},
		{"a wall clock time elsewhere", "rest/a.go", `_ = t.UnixNano()`, ""},
		{"a wall clock time that is shown", "mqtt/a.go", `_ = t.Unix() //arch:ok it is shown`, ""},
		{"a duration in milliseconds", "mqtt/a.go", `_ = time.Since(t).Round(time.Millisecond)`, ""},
		{"an anonymous assertion", "mqtt/a.go", `_, _ = h.(interface{ Stop() })`, "mqtt/a.go:3: an assertion to an anonymous interface"},
		{"an anonymous case", "mqtt/a.go", `switch h.(type) { case int, interface{ Stop() }: }`, "an anonymous interface"},
		{"a named assertion", "mqtt/a.go", `switch h.(type) { case io.Closer: _ = h.(io.Reader) }`, ""},
		{"another separator", "mqtt/a.go", `_ = strings.Split(list, ",")`, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := sourceComplaints(tt.file, []byte("package p\nfunc g() {\n"+tt.body+"\n}\n"))
			if err != nil {
				t.Fatal(err)
			}
			all := strings.Join(got, "\n")
			if (tt.want == "") != (all == "") || !strings.Contains(all, tt.want) {
				t.Errorf("have %q, want %q", all, tt.want)
			}
		})
	}
	if _, err := sourceComplaints("a.go", []byte("no go")); err == nil {
		t.Error("a file that is not Go was accepted")
	}
}
