package installations

import (
	"cmp"
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/linnetmq/linnet/internal/client"
)

const (
	pollInterval = 100 * time.Millisecond
	// ok is the result of a task that succeeds and has nothing to show.
	ok = "ok"
	// password is the password of all users.
	password = "installation-password"
)

// site is an installation in a temporary directory, with a subdirectory for each node.
type site struct {
	t        *testing.T
	name     string
	dir      string
	program  string            // runs the next broker or command
	programs map[string]string // the choices of the task "use"
	values   map[string]string // by placeholder
	nodes    map[string]*node
	devices  map[string]*client.Client
	inboxes  map[string]*inbox
	detail   string // explains the last task's result, and is not compared
}

func newSite(t *testing.T, name, program string) *site {
	t.Helper()
	return &site{
		t: t, name: name, dir: t.TempDir(), program: program,
		values: map[string]string{}, nodes: map[string]*node{}, devices: map[string]*client.Client{}, inboxes: map[string]*inbox{},
	}
}

// origin returns the installation that this one was upgraded from, if any: 0.8.0/rules for 0.9.0/rules.from-0.8.0.
func (s *site) origin() string {
	name, version, isUpgraded := strings.Cut(filepath.Base(s.name), ".from-")
	if !isUpgraded {
		return ""
	}
	return version + "/" + name
}

// writeFiles writes each section to all the paths in its name. {{node}} is the first element of the path.
func (s *site) writeFiles(files []txtar.File) {
	for _, file := range files {
		for path := range strings.FieldsSeq(file.Name) {
			name, _, _ := strings.Cut(path, "/")
			writeFile(s.t, filepath.Join(s.dir, path), s.expand(strings.ReplaceAll(string(file.Data), "{{node}}", name)))
		}
	}
}

// check runs steps and compares their results. A step without a result must succeed.
func (s *site) check(steps []step) {
	for _, next := range steps {
		want := cmp.Or(next.result, ok)
		if got := s.run(next.task, func(result string) bool { return result == want }); got != want {
			s.t.Errorf("different result: %s\ngot:\n%s\nwant:\n%s\n%s", next.task, indent(got), indent(want), s.detail)
		}
	}
	for name, in := range s.inboxes {
		if rest := in.unread(); len(rest) > 0 {
			s.t.Errorf("%s received more messages:\n%s", name, describe(rest))
		}
	}
	s.t.Logf("%d tasks", len(steps))
}

// task is one line of a script while it runs.
type task struct {
	*site
	node *node
	args []string
	// final reports whether a task that waits can stop at a result.
	final func(result string) bool
}

var verbs = map[string]func(*task, context.Context) string{
	"start": (*task).start, "stop": (*task).stop, "kill": (*task).kill, "use": (*task).use, "warnings": (*task).warnings,
	"linnet": (*task).command, "api": (*task).api,
	"edit": (*task).edit, "copy": (*task).copyFile, "move": (*task).move, "protect": (*task).protect, "count": (*task).count,
	"authority": (*task).authority, "certificate": (*task).certificate, "token": (*task).token,
	"connect": (*task).connect, "login": (*task).login, "disconnect": (*task).disconnect,
	"subscribe": (*task).subscribe, "publish": (*task).publish, "receive": (*task).receive, "endpoint": (*task).endpoint,
	"deliveries": (*task).deliveries, "reject": (*task).reject,
	"mount": (*task).mount, "unmount": (*task).unmount, "written": (*task).written,
}

// run runs a line of the form "[repeat COUNT] [await] [@NODE] VERB ARGUMENT...", and returns its result.
func (s *site) run(line string, final func(string) bool) string {
	if match := repetition.FindStringSubmatch(line); match != nil {
		return s.runRepeatedly(match[1], match[2], final)
	}
	line, repeat := strings.CutPrefix(line, "await ")
	words, name := splitWords(line), "broker"
	for i, word := range words {
		words[i] = s.expand(word)
	}
	if strings.HasPrefix(words[0], "@") {
		name, words = words[0][1:], words[1:]
	}
	verb := verbs[words[0]]
	if verb == nil {
		s.t.Fatalf("unknown task: %s", line)
	}
	once := func() string {
		ctx, cancel := context.WithTimeout(s.t.Context(), *taskTimeout)
		defer cancel()
		s.detail = ""
		return verb(&task{s, s.nodeNamed(name), slices.Clone(words[1:]), final}, ctx)
	}
	if repeat {
		return poll(once, final)
	}
	return once()
}

var repetition = regexp.MustCompile(`^repeat (\d+) (.*)`)

// runRepeatedly runs a line several times, with its number in place of {{n}}, and returns the distinct results.
func (s *site) runRepeatedly(count, line string, final func(string) bool) string {
	var results []string
	for _, n := range expandRange("1.." + count) {
		results = append(results, s.run(strings.ReplaceAll(line, "{{n}}", n), final))
	}
	return strings.Join(slices.Compact(results), "\n")
}

// poll returns the first final result, or the last one before the timeout.
func poll(observe func() string, final func(string) bool) string {
	began := time.Now()
	for retry := time.Tick(pollInterval); ; <-retry {
		if result := observe(); final(result) || time.Since(began) > *taskTimeout {
			return result
		}
	}
}

// option removes the argument NAME=VALUE, and returns its value.
func (t *task) option(name string) string {
	for i, arg := range t.args {
		if value, found := strings.CutPrefix(arg, name+"="); found {
			t.args = slices.Delete(t.args, i, i+1)
			return value
		}
	}
	return ""
}

func (t *task) has(word string) bool { return slices.Contains(t.args[1:], word) }

// failed is the result for an error whose text may vary.
func (t *task) failed(err error) string {
	t.detail = err.Error()
	return "failed"
}
