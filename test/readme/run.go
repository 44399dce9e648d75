package readme

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/test/testport"
)

const module = "github.com/linnetmq/linnet"

// runTimeout catches hangs. It does not apply to compiling, which takes minutes with an empty build cache.
const runTimeout = 5 * time.Minute

// runner compiles and runs blocks. The folders belong to the caller.
type runner struct {
	data       string   // the name of a block's own data directory, or ""
	repository string   // root of the module, absolute
	work       string   // scratch folder
	broker     []string // the broker's command line, to which -p and an address are added
}

// do compiles or runs a block, as its marker or its content requires. An error includes the output of the
// failed command.
func (r *runner) do(ctx context.Context, b block) error {
	switch {
	case b.mark == markElsewhere, b.mark == markTutorial:
		return nil
	case b.lang == "go" && (b.mark != "" || b.program()):
		if !b.program() {
			return fmt.Errorf("%s: make it a whole program, beginning with package main", b)
		}
		return r.compile(ctx, b)
	case b.lang == "sh" && b.mark == markRun:
		return r.shell(ctx, b.text)
	case b.lang == "sh" && b.mark == markRunBroker:
		return r.shellWithBroker(ctx, b.text)
	case b.lang == "sh" && counted.MatchString(b.mark):
		return r.commands(ctx, b)
	case b.mark != "":
		return fmt.Errorf("%s: the marker %q does not fit a block of %q", b, b.mark, b.lang)
	}
	return nil
}

// compile vets the program in a separate module that uses the work tree, and runs it if it is marked. The
// program must exit by itself.
func (r *runner) compile(ctx context.Context, b block) error {
	dir, err := os.MkdirTemp(r.work, "go")
	if err != nil {
		return err
	}
	gomod, err := os.ReadFile(filepath.Join(r.repository, "go.mod"))
	if err != nil {
		return err
	}
	files := map[string]string{
		"main.go": b.text,
		"go.mod": strings.Replace(string(gomod), "module "+module, "module example.test/snippet", 1) +
			fmt.Sprintf("\nrequire %s v0.0.0\n\nreplace %s => %q\n", module, module, r.repository),
	}
	if sum, err := os.ReadFile(filepath.Join(r.repository, "go.sum")); err == nil {
		files["go.sum"] = string(sum)
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	if err := r.command(ctx, dir, nil, "go", "vet", "-mod=mod", "."); err != nil || b.mark != markRun {
		return err
	}
	executable := filepath.Join(dir, "program.exe") // Windows needs the extension
	if err := r.command(ctx, dir, nil, "go", "build", "-mod=mod", "-o", executable, "."); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	return r.command(ctx, dir, nil, executable)
}

// mustFail matches a command whose comment says that it exits with 1.
var mustFail = regexp.MustCompile(`(?m)^(.*?) +# exits with 1\b.*$`)

// shell runs the lines in a directory that contains only the linnet binary, which is also in PATH. Any
// failing line fails the block.
func (r *runner) shell(ctx context.Context, text string) error {
	dir, err := os.MkdirTemp(r.work, "sh")
	if err != nil {
		return err
	}
	bin := filepath.Join(r.work, "bin")
	if err := os.Symlink(filepath.Join(bin, "linnet"), filepath.Join(dir, "linnet")); err != nil {
		return err
	}
	env := []string{
		"PATH=" + bin + string(os.PathListSeparator) + os.Getenv("PATH"),
		"LINNET_DATA_DIR=" + r.dataDir(), // of the broker, which runs elsewhere
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	return r.command(ctx, dir, env, "bash", "-euo", "pipefail", "-c", mustFail.ReplaceAllString(text, "status=0; $1 || status=$$?\n[ $$status = 1 ] || { echo it did not exit with 1; exit 1; }"))
}

// dataDir returns the data directory of the broker.
func (r *runner) dataDir() string { return filepath.Join(r.work, cmp.Or(r.data, "linnet-data")) }

// shellWithBroker runs the lines while a broker listens. The pages say 1883;
// here every 1883 is the free port the broker was given, and 1884 and 8883 another one.
// A line that ends with & starts a second broker on 1884; the lines after it wait until that broker responds.
func (r *runner) shellWithBroker(ctx context.Context, text string) error {
	port, release, err := reservePort()
	if err != nil {
		return err
	}
	defer release()
	other, release, err := reservePort()
	if err != nil {
		return err
	}
	defer release()
	data, err := os.MkdirTemp(r.work, "data") // what one block stores, such as users, must not affect the others
	if err != nil {
		return err
	}
	r = &runner{repository: r.repository, broker: r.broker, work: r.work, data: filepath.Base(data)}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	var out strings.Builder
	args := append(slices.Clone(r.broker[1:]), "--data", r.dataDir(), "-p", "127.0.0.1:"+port, "-ws", "off")
	broker := exec.CommandContext(ctx, r.broker[0], args...) //nolint:gosec // the caller's own command
	broker.Dir, broker.Stdout, broker.Stderr = r.work, &out, &out
	broker.WaitDelay = 5 * time.Second
	if err := broker.Start(); err != nil {
		return fmt.Errorf("start the broker: %w", err)
	}
	var wg sync.WaitGroup
	exited := make(chan struct{})
	wg.Go(func() { // ends with the process, which cancel kills
		defer close(exited)
		_ = broker.Wait() // it is killed on purpose; errors appear in out
	})
	err = waitForPort(ctx, "127.0.0.1:"+port, exited)
	if err == nil {
		text = strings.Replace(text, " &\n", ` & second=$!; trap 'kill $second; wait $second' EXIT
until linnet healthcheck 127.0.0.1:1884; do kill -0 $second; sleep 0.1; done
`, 1)
		err = r.shell(ctx, strings.NewReplacer("1883", port, "1884", other, ":8883", "127.0.0.1:"+other, "8883", other).Replace(text))
	}
	cancel()
	wg.Wait()
	if err != nil {
		return fmt.Errorf("%w\nthe broker said:\n%s", err, out.String())
	}
	return nil
}

// commands runs a block that must have as many commands as its marker specifies. The ports 1883, 8883 and
// 8084 are replaced with free ones, the first two also in a broker's command line and configuration. Commands
// after a broker wait until it responds.
func (r *runner) commands(ctx context.Context, b block) error {
	lines := strings.Split(strings.TrimSpace(b.text), "\n")
	if want := counted.FindStringSubmatch(b.mark)[1]; strconv.Itoa(len(lines)) != want {
		return fmt.Errorf("%s: there are %d commands, the marker says %s", b, len(lines), want)
	}
	plain, release, err := reservePort()
	if err != nil {
		return err
	}
	defer release()
	secure, release, err := reservePort()
	if err != nil {
		return err
	}
	defer release()
	pages, release, err := reservePort()
	if err != nil {
		return err
	}
	defer release()
	ports := strings.NewReplacer("1883", plain, "8883", secure, "8084", pages)
	prepare, admin := "", "off"
	if strings.Contains(b.text, "linnet users") || strings.Contains(b.text, "--user-database") {
		// Users are added through the API and stay in the store, which other blocks must not share.
		prepare, admin = "export LINNET_DATA_DIR=$PWD/linnet-data\n", "127.0.0.1:0"
	}
	for i, line := range lines {
		line = ports.Replace(line)
		if broker, ok := strings.CutSuffix(line, " &"); ok {
			if strings.Contains(broker, "--cert") || strings.Contains(b.text, "linnet setup") {
				broker += " --tls-port 127.0.0.1:" + secure
			}
			line = broker + " -p 127.0.0.1:" + plain + ` -ws off --admin ` + admin + ` & broker=$!; trap 'kill $broker; wait $broker' EXIT
until linnet healthcheck 127.0.0.1:` + plain + `; do kill -0 $broker; sleep 0.1; done`
		}
		lines[i] = line
	}
	return r.shell(ctx, prepare+strings.Join(lines, "\n"))
}

// connect is an MQTT 3.1.1 CONNECT, followed by line endings for servers that wait for them.
const connect = "\x10\x0c\x00\x04MQTT\x04\x02\x00\x3c\x00\x00\r\n\r\n"

// answers reports whether a server responds at an address, rather than just listens. The management API is up
// by then too.
func answers(ctx context.Context, address string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := io.WriteString(conn, connect); err != nil {
		return false
	}
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err == nil && conn.LocalAddr().String() != address // otherwise the socket connected to itself
}

// waitForPort returns once the address answers, or with an error when the broker has
// exited or ctx is done.
func waitForPort(ctx context.Context, address string, exited <-chan struct{}) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		if answers(ctx, address) {
			return nil
		}
		select {
		case <-exited:
			return errors.New("the broker ended before it listened")
		case <-ctx.Done():
			return fmt.Errorf("wait for the broker: %w", ctx.Err())
		case <-tick.C:
		}
	}
}

func (r *runner) command(ctx context.Context, dir string, env []string, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...) //nolint:gosec // commands of our own pages
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	cmd.WaitDelay = 5 * time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args[:min(2, len(cmd.Args))], " "), err, out)
	}
	return nil
}

func reservePort() (port string, release func(), err error) {
	n, release, err := testport.Reserve()
	return strconv.Itoa(n), release, err
}
