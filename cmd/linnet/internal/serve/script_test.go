package serve

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testport"
)

// TestScripts runs testdata/script. Besides testscript's commands they have:
//
//	start name regexp [VAR=value...] program args...
//	                                    run in the background, wait for the regexp in its output
//	finish name code                    wait for its end; output in name.out and name.err
//	signal name INT|TERM|KILL|HUP           send a signal
//	await name signal regexp        send a signal and wait for the regexp in what it logs then
//	says name regexp                    wait for the regexp in what it has logged, or will
//	exits code program args...          run and compare the exit code
//	eventually program args...          run again and again until it succeeds
//	stallproof command args...          exec, start or api in a cluster; retried only if a node has stalled
//	! stallproof regexp exec args...    the same for a program that must exit with 1 and print the regexp
//	urls name                           set MQTT, WS, ... and PORT from a broker's line "ready"
//	api METHOD path [body]              ask the API of the broker in linnet-data; prints status and body
//	ask effects METHOD path [body]      expect the API to ask about exactly these codes and counts; @file is a CSV body
//	confirm                             repeat that request with its confirmation; prints status and body
//	askedall file                       every operation that writes was confirmed, or is listed in the file
//	capture VAR regexp                  set a variable to the regexp's group in the last output
//	freeport VAR                        set a variable to a port that is reserved for the script
//	fillstore dir engine [keep]         write a store with 1000 retained and 2000 queued messages
//	storeversion dir version            mark a store as one of another format
//	damage glob offset                  flip a bit of the files that match
//	collector VAR                       serve HTTP, and set a variable to its port; /refuse answers 400
//	collected regexp                    wait for a line about what the collector got; with !, there is none so far
//	certificates                        write ca.pem, cert.pem, key.pem, client.pem, client.key, expired.pem, expired.key
//
// and $name_PID for what was started. The condition [has:program] is [need.Has]; use it instead of [exec:program].
// [paho] is the same for Eclipse Paho's Python client.
func TestScripts(t *testing.T) {
	t.Parallel()
	need.Unix(t, "signals and sh")
	path := filepath.Dir(program.Linnet(t)) + string(os.PathListSeparator) + os.Getenv("PATH") + string(os.PathListSeparator) + "/usr/sbin"
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("PATH", path)
			env.Values[questionsKey{}] = new(questions)
			env.Setenv(slowness.IgnoreVariable, "1")
			env.Defer(func() { checkDataDirs(t, env.WorkDir) })
			return nil
		},
		Condition: condition,
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"start": start, "await": await, "says": says, "finish": finish, "signal": sendSignal, "exits": exits,
			"urls": urls, "freeport": freePort, "certificates": makeCertificates, "eventually": eventually, "stallproof": stallProof,
			"fillstore": fillStore, "storeversion": setStoreVersion, "damage": damage, "api": callAPI, "collector": startCollector, "collected": collected,
			"ask": askAPI, "confirm": confirmAPI, "askedall": askedAll, "capture": capture,
		},
	})
}

func condition(text string) (bool, error) {
	if text == "paho" {
		const python = "/usr/bin/python3"
		return need.Has(python) && exec.Command(python, "-c", "import paho.mqtt").Run() == nil, nil
	}
	name, ok := strings.CutPrefix(text, "has:")
	if !ok {
		return false, fmt.Errorf("unknown condition %q", text)
	}
	return need.Has(name), nil
}

// patience bounds every wait for something that must happen.
const patience = 30 * time.Second

// runningProgram is a program in the background.
type runningProgram struct {
	cmd      *exec.Cmd
	out, err *watched
	done     chan struct{}
}

var (
	processesMu sync.Mutex
	processes   = map[*testscript.TestScript]map[string]*runningProgram{}
)

// watched keeps what is written and tells when it matches.
type watched struct {
	mu    sync.Mutex
	b     bytes.Buffer
	want  *regexp.Regexp
	from  int             // where the search begins
	found chan<- struct{} // has room for all that are written
}

func (w *watched) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.b.Write(p)
	if w.want != nil && w.want.Match(w.b.Bytes()[w.from:]) {
		w.want = nil
		w.found <- struct{}{}
	}
	return len(p), nil
}

// watch looks for another text in what is written from now on.
func (w *watched) watch(want *regexp.Regexp, found chan<- struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.want, w.found, w.from = want, found, w.b.Len()
}

// has waits for a text in all that is written, and reports whether it came.
func (w *watched) has(want *regexp.Regexp) bool {
	found := make(chan struct{}, 1)
	w.mu.Lock()
	if want.Match(w.b.Bytes()) {
		found <- struct{}{}
	} else {
		w.want, w.found, w.from = want, found, 0
	}
	w.mu.Unlock()
	select {
	case <-found:
		return true
	case <-time.After(patience):
		return false
	}
}

func (w *watched) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.b.String()
}

func start(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 3 {
		ts.Fatalf("usage: start name regexp program args...")
	}
	ts.Check(tryStart(ts, args))
}

// tryStart is like start, but returns an error if the program exits before its output matches.
func tryStart(ts *testscript.TestScript, args []string) error {
	args = slices.Clone(args)
	want := regexp.MustCompile(args[1])
	var env []string
	for strings.Contains(args[2], "=") {
		env, args = append(env, args[2]), append(args[:2], args[3:]...)
	}
	path, err := lookPath(ts, args[2])
	ts.Check(err)
	found := make(chan struct{}, 2)
	p := &runningProgram{out: &watched{want: want, found: found}, err: &watched{want: want, found: found}, done: make(chan struct{})}
	p.cmd = exec.Command(path, args[3:]...)
	p.cmd.Dir = ts.Getenv("WORK")
	p.cmd.Env = []string{"PATH=" + ts.Getenv("PATH"), "HOME=" + ts.Getenv("WORK"), "TMPDIR=" + ts.Getenv("TMPDIR"), slowness.IgnoreVariable + "=1"}
	p.cmd.Env = append(p.cmd.Env, env...)
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.err
	ts.Check(p.cmd.Start())
	go func() {
		_ = p.cmd.Wait() // finish looks at the exit code
		close(p.done)
	}()
	ts.Defer(func() {
		_ = p.cmd.Process.Kill() // it has ended in most scripts
		<-p.done
	})
	remember(ts, args[0], p)
	ts.Setenv(args[0]+"_PID", strconv.Itoa(p.cmd.Process.Pid))
	select {
	case <-found:
	case <-p.done:
		select {
		case <-found:
		default:
			return fmt.Errorf("%s has ended without %q: %s%s", args[0], args[1], p.out, p.err)
		}
	case <-time.After(patience):
		ts.Fatalf("waited in vain for %q: %s%s", args[1], p.out, p.err)
	}
	return nil
}

// await sends a signal, if one is named, and waits for what comes of it.
func await(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 || signals[args[1]] == nil {
		ts.Fatalf("usage: await name signal regexp")
	}
	p := started(ts, args[0])
	found := make(chan struct{}, 1)
	p.err.watch(regexp.MustCompile(args[2]), found)
	ts.Check(p.cmd.Process.Signal(signals[args[1]]))
	select {
	case <-found:
	case <-p.done:
		ts.Fatalf("%s has ended without %q: %s", args[0], args[2], p.err)
	case <-time.After(patience):
		ts.Fatalf("waited in vain for %q: %s", args[2], p.err)
	}
}

// says waits until a program has logged something.
func says(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: says name regexp")
	}
	if log := started(ts, args[0]).err; !log.has(regexp.MustCompile(args[1])) {
		ts.Fatalf("waited in vain for %q: %s", args[1], log)
	}
}

// lookPath finds a program in the script's path.
func lookPath(ts *testscript.TestScript, name string) (string, error) {
	for dir := range strings.SplitSeq(ts.Getenv("PATH"), string(os.PathListSeparator)) {
		file := dir + string(os.PathSeparator) + name
		if info, err := os.Stat(file); err == nil && !info.IsDir() {
			return file, nil
		}
	}
	return exec.LookPath(name)
}

func remember(ts *testscript.TestScript, name string, p *runningProgram) {
	processesMu.Lock()
	defer processesMu.Unlock()
	if processes[ts] == nil {
		processes[ts] = map[string]*runningProgram{}
	}
	processes[ts][name] = p
}

func started(ts *testscript.TestScript, name string) *runningProgram {
	processesMu.Lock()
	defer processesMu.Unlock()
	p := processes[ts][name]
	if p == nil {
		ts.Fatalf("%s was not started", name)
	}
	return p
}

func finish(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: finish name code")
	}
	p := started(ts, args[0])
	select {
	case <-p.done:
	case <-time.After(patience):
		ts.Fatalf("%s does not end: %s%s", args[0], p.out, p.err)
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]+".out"), []byte(p.out.String()), 0o600))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]+".err"), []byte(p.err.String()), 0o600))
	if code := strconv.Itoa(p.cmd.ProcessState.ExitCode()); code != args[1] {
		ts.Fatalf("%s ended with %s, want %s: %s%s", args[0], code, args[1], p.out, p.err)
	}
}

var signals = map[string]os.Signal{"INT": os.Interrupt, "TERM": syscall.SIGTERM, "KILL": os.Kill, "HUP": syscall.SIGHUP}

func sendSignal(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 || signals[args[1]] == nil {
		ts.Fatalf("usage: signal name INT|TERM|KILL|HUP")
	}
	ts.Check(started(ts, args[0]).cmd.Process.Signal(signals[args[1]]))
}

func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits code program args...")
	}
	err := ts.Exec(args[1], args[2:]...)
	code := 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if strconv.Itoa(code) != args[0] {
		ts.Fatalf("exit code %d, want %s", code, args[0])
	}
}

func eventually(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 {
		ts.Fatalf("usage: eventually program args...")
	}
	if err := poll(func() error { return ts.Exec(args[0], args[1:]...) }); err != nil {
		ts.Fatalf("never succeeded: %v", err)
	}
}

// poll calls try until it succeeds. It returns the last error if that takes too long.
func poll(try func() error) error {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for end := time.After(patience); ; {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-end:
			return err
		}
	}
}

func urls(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: urls name")
	}
	for line := range strings.Lines(started(ts, args[0]).err.String()) {
		var ready struct {
			Msg  string
			URLs []string
		}
		if json.Unmarshal([]byte(line), &ready) != nil || ready.Msg != "ready" {
			continue
		}
		for _, raw := range ready.URLs {
			u, err := url.Parse(raw)
			ts.Check(err)
			ts.Setenv(strings.ToUpper(u.Scheme), raw)
			ts.Setenv(strings.ToUpper(u.Scheme)+"_PORT", u.Port())
		}
		return
	}
	ts.Fatalf("%s has not said ready", args[0])
}

func callAPI(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 || len(args) > 3 {
		ts.Fatalf("usage: api METHOD path [body]")
	}
	status, text, err := requestAPI(ts, args)
	ts.Check(err)
	_, err = fmt.Fprintf(ts.Stdout(), "%d\n%s\n", status, text)
	ts.Check(err)
}

// requestAPI sends the request that the arguments of the api command describe.
func requestAPI(ts *testscript.TestScript, args []string) (status int, text []byte, err error) {
	address, err := os.ReadFile(ts.MkAbs("linnet-data/admin-url")) // missing while a node changes its role
	if err != nil {
		return 0, nil, err
	}
	body := strings.Join(args[2:], "")
	r, err := http.NewRequestWithContext(context.Background(), args[0], strings.TrimSpace(string(address))+args[1], strings.NewReader(body))
	ts.Check(err)
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	r.SetBasicAuth("admin", strings.TrimSpace(ts.ReadFile("linnet-data/admin-secret")))
	resp, err := (&http.Client{Timeout: patience}).Do(r)
	if err != nil {
		return 0, nil, err
	}
	text, err = io.ReadAll(resp.Body)
	return resp.StatusCode, text, errors.Join(err, resp.Body.Close())
}

func freePort(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: freeport VAR")
	}
	port, release, err := testport.Reserve()
	ts.Check(err)
	ts.Defer(release)
	ts.Setenv(args[0], strconv.Itoa(port))
}
