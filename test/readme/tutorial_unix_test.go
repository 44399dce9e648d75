//go:build unix

package readme

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testdb"
	"github.com/linnetmq/linnet/test/testport"
)

func TestQuickStart(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	runTutorial(t, "first-message.md", map[string]string{
		"linnet &":               "linnet -p 127.0.0.1:1883 -ws off --admin 127.0.0.1:0 &",
		"linnet users add alice": "echo 'correct horse' | linnet users add alice",
	})
}

func TestHomeTutorial(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	notifications, err := os.Create(filepath.Join(t.TempDir(), "notifications"))
	if err != nil {
		t.Fatal(err)
	}
	defer notifications.Close()
	ntfy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { io.Copy(notifications, r.Body) }))
	defer ntfy.Close()
	runTutorial(t, "home.md", map[string]string{
		"linnet 2>":                  "linnet -p 127.0.0.1:1883 -ws off --admin 127.0.0.1:0 2>",
		"https://ntfy.sh/YOUR-TOPIC": ntfy.URL,
		// The variable would override the restored file, and start the original broker again.
		"linnet --config": "env -u LINNET_DATA_DIR linnet --config",
		// The test's own checks. A reconnect of the hub would add a warning to its log.
		"kill $HUB": `await "cat '` + notifications.Name() + `'" 'The freezer is at -4 degrees'
await 'uniq hub.log | sed s,home/freezer/temp,, | xargs' '^-18 -17 -4 -19$'
kill $HUB`,
	})
}

func TestFleetTutorial(t *testing.T) {
	t.Parallel()
	need.Program(t, "psql")
	databases := testdb.All()
	database := databases[slices.IndexFunc(databases, func(s *testdb.Server) bool { return s.Name == "postgresql" })]
	defer database.End()
	database.Use(t)
	runTutorial(t, "fleet.md", map[string]string{
		"linnet:PASSWORD@localhost/fleet": "mqtt:unused@" + database.Address() + "/postgres",
		// An alarm from just before the failover must survive it, and then end with its condition.
		"kill -9": `linnet rules add hot filters=meter/m1/temp 'when=payload > 30' to.alarm=overheated to.alarm_duration=condition
report() { linnet pub -p 8883 --cafile m1/ca.pem --cert m1/m1.pem --key m1/m1.key -q 1 -t meter/m1/temp -m $1; }
report 40
kill -9`,
		// The test's own checks, with a reading from after the failover. The meter would log a lost connection.
		"linnet certs revoke": `last=$(psql $DATABASE -Atc 'SELECT max(kwh) + 3 FROM readings')
await 'psql $DATABASE -Atc "SELECT count(*) FROM readings WHERE kwh <= $last"' "^$last\$"
await 'diff -s <(awk "/kwh/ && !seen[\$2]++ { print \$2 }" worker.log | head -$last) <(seq $last)' identical
diff m1.log /dev/null
await 'linnet alarms' overheated
report 20
await 'linnet alarms --past' 'overheated .resolved'
linnet certs revoke`,
	})
}

func TestBeyondOneCluster(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	runTutorial(t, "../scale/beyond-one-cluster.md", nil)
}

// tutorialPrelude defines two functions that take commands, and patterns for lines of their output. once requires every
// command to succeed at the first attempt, and await repeats them. The ends of all logs are printed when the shell exits.
const tutorialPrelude = `
exec 3>&1
outputs=$(mktemp -d "$PWD/outputs.XXXXXX") count=0
has() { for pattern; do grep -qE -- "$pattern" "$output" || return 1; done; }
once() {
	local output=$outputs/$((++count))
	eval "$1" > "$output" 2>&1
	has "${@:2}" || { echo "$1 did not print $pattern" >&3; exit 1; }
}
await() {
	local output=$outputs/$((++count)) deadline=$((SECONDS + 90))
	until eval "$1" > "$output" 2>&1; has "${@:2}"; do
		((SECONDS < deadline)) || { echo "$1 did not print $pattern" >&3; exit 1; }
		sleep 0.5
	done
}
trap 'tail -n 30 "$outputs"/* *.log >&3 2>&1 || true' EXIT
`

var (
	tutorialPort    = regexp.MustCompile(`\b(188[34]|[78]\d{3})\b`)
	allInterfaces   = regexp.MustCompile(`([ =]):(\d+)\b`)
	toldToRepeat    = regexp.MustCompile(`Repeat this (command|block) until`)
	describesOutput = regexp.MustCompile(`\bprints?\b`)
	shellComment    = regexp.MustCompile(`(^|\s)#`)
)

// tutorialSteps returns a call of once or await for each block of commands. A block is
// repeated only if the paragraph before it tells the reader to. The text block after it has lines of its output.
func tutorialSteps(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "start", page))
	if err != nil {
		t.Fatal(err)
	}
	all, err := blocks(page, string(text))
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	var script strings.Builder
	for i, b := range all {
		if b.lang != "sh" || strings.HasPrefix(b.text, "go install") {
			continue
		}
		if b.mark != markTutorial || shellComment.MatchString(b.text) {
			t.Fatalf("%s needs the marker %s, and no comment, which an interactive zsh passes as arguments", b, markTutorial)
		}
		paragraphs := strings.Split(strings.Join(lines[:b.line], "\n"), "\n\n")
		instruction, call := paragraphs[len(paragraphs)-2], []string{"once", shellQuote(b.text)}
		if toldToRepeat.MatchString(instruction) {
			call[0] = "await"
		}
		if i+1 < len(all) && all[i+1].lang == "text" {
			for line := range strings.Lines(all[i+1].text) {
				call = append(call, shellQuote(outputPattern(line)))
			}
		} else if !describesOutput.MatchString(instruction) {
			t.Errorf("%s neither shows nor describes its output", b)
		}
		fmt.Fprintln(&script, strings.Join(call, " "))
	}
	return script.String()
}

func shellQuote(text string) string { return "'" + escapeQuotes(text) + "'" }

func escapeQuotes(text string) string { return strings.ReplaceAll(text, "'", `'\''`) }

// outputPattern matches a whole line, with any width of columns, and any text for "...".
func outputPattern(line string) string {
	pattern := strings.Join(strings.Fields(regexp.QuoteMeta(line)), " +")
	return "^" + strings.ReplaceAll(pattern, `\.\.\.`, ".*") + " *$"
}

// tutorialScript returns the steps of a page as a script that uses free ports on localhost.
func tutorialScript(t *testing.T, page string, replacements map[string]string) string {
	t.Helper()
	script := tutorialSteps(t, page)
	for old, replacement := range replacements {
		if !strings.Contains(script, old) { // the test must not reach a real service
			t.Fatalf("%s does not contain %q", page, old)
		}
		script = strings.ReplaceAll(script, old, escapeQuotes(replacement))
	}
	ports := map[string]string{}
	script = tutorialPort.ReplaceAllStringFunc(allInterfaces.ReplaceAllString(script, "${1}127.0.0.1:$2"), func(port string) string {
		if ports[port] == "" {
			ports[port] = testport.For(t)
		}
		return ports[port]
	})
	return tutorialPrelude + script
}

// runTutorial runs a page in one shell, and then kills what that has left running.
func runTutorial(t *testing.T, page string, replacements map[string]string) {
	t.Helper()
	r := newRunner(t)
	installLinnet(t, r)
	ctx, cancel := context.WithTimeout(t.Context(), runTimeout)
	defer cancel()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	shell := exec.CommandContext(ctx, "bash", "-euc", tutorialScript(t, page, replacements))
	shell.Dir, shell.Stdout, shell.Stderr = r.work, writer, writer
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(r.broker[0])+":"+os.Getenv("PATH"), "LINNET_DATA_DIR=linnet-data")
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = shell.Start()
	writer.Close()
	if err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() {
		exited <- shell.Wait()
		syscall.Kill(-shell.Process.Pid, syscall.SIGKILL)
	}()
	output, _ := io.ReadAll(reader) // ends when all processes have exited
	if err := <-exited; err != nil {
		t.Errorf("%s: %v\n%s", page, err, output)
	}
}
