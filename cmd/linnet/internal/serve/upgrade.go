package serve

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/listeners"
)

const (
	// inheritVariable passes state from the running process to its successor: either inheritCheck, or an
	// inheritance in JSON. A name beginning with LINNET_ would be read as a setting.
	inheritVariable = "_LINNET_INHERIT"
	inheritCheck    = "check" // only validate the configuration and its files, and print the version

	firstInherited = 3 // descriptors below are standard input, output and error

	checkTimeout   = 15 * time.Second
	upgradeTimeout = time.Minute // how long the new process may take to start serving
)

// inheritance is what a process inherits from the one that it replaces. Descriptor 3 is a pipe for signaling
// readiness, and the following descriptors are these sockets.
type inheritance struct {
	Sockets   []inheritedSocket `json:"sockets"`
	readyPipe *os.File          // the pipe on which the old program waits; nil: none
}

type inheritedSocket struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Owned   bool   `json:"owned"`
}

// inherit takes over the sockets that the environment describes: those of a running broker, or those of a
// service manager (LISTEN_FDS and LISTEN_PID, see sd_listen_fds(3)). It unsets the variables, so that child
// processes do not see them.
func inherit() (h inheritance, sockets *listeners.Sockets, err error) {
	ours, pid, count := os.Getenv(inheritVariable), os.Getenv("LISTEN_PID"), os.Getenv("LISTEN_FDS")
	for _, name := range []string{inheritVariable, "LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"} {
		_ = os.Unsetenv(name) // the names are valid
	}
	next := firstInherited
	file := func(name string) *os.File {
		next++
		return os.NewFile(uintptr(next-1), name)
	}
	var given []listeners.Socket
	switch {
	case ours != "":
		if err := json.Unmarshal([]byte(ours), &h); err != nil {
			return h, nil, fmt.Errorf("%s is reserved for linnet upgrade; unset it (%w)", inheritVariable, err)
		}
		h.readyPipe = file("readiness pipe to the previous process")
		for _, s := range h.Sockets {
			given = append(given, listeners.Socket{ID: s.ID, Address: s.Address, Owned: s.Owned, File: file(s.Address)})
		}
	case pid == strconv.Itoa(os.Getpid()):
		n, err := strconv.Atoi(count)
		if err != nil {
			return h, nil, fmt.Errorf("LISTEN_FDS must be a number, but is %q", count)
		}
		for range n {
			given = append(given, listeners.Socket{File: file("socket from the service manager")})
		}
	}
	sockets, err = listeners.NewSockets(given...)
	return h, sockets, err
}

// signalReady notifies the previous process that this one is serving.
func (h *inheritance) signalReady() error {
	if h.readyPipe == nil {
		return nil
	}
	_, err := h.readyPipe.Write([]byte{1})
	err = errors.Join(err, h.readyPipe.Close())
	h.readyPipe = nil
	return err
}

// upgrade requests a switch to the binary that is now installed at this one's path, if that binary runs and
// accepts the configuration. It returns the new version.
func (p *process) upgrade(ctx context.Context) (version string, err error) {
	if version, err = p.checkSuccessor(ctx); err != nil {
		return "", err
	}
	next, err := p.loadForRestart()
	if err != nil {
		return "", err
	}
	p.requestRestart(restartRequest{config: next, cause: upgrade})
	return version, nil
}

// checkSuccessor returns the version of the installed binary, if it runs and accepts the configuration.
func (p *process) checkSuccessor(ctx context.Context) (version string, err error) {
	if runtime.GOOS == "windows" {
		return "", errors.New("in-place upgrades are not supported on Windows; stop the broker and start the new version")
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	cmd := p.successor(ctx, inheritCheck)
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("the new binary failed to start, and the current one keeps running: %w: %s", err, fatalError(stderr.String()))
	}
	return strings.TrimSpace(out.String()), nil
}

// restart requests a new instance, if the configuration is valid.
func (p *process) restart(context.Context) error {
	next, err := p.loadForRestart()
	if err != nil {
		return err
	}
	p.requestRestart(restartRequest{config: next, cause: restart})
	return nil
}

// restartDelay allows time to answer the API request that ends the instance.
const restartDelay = 50 * time.Millisecond

func (p *process) requestRestart(o restartRequest) {
	time.AfterFunc(restartDelay, func() {
		select {
		case p.restarts <- o:
		default: // the instance is already ending
		}
	})
}

// successor is a command for the program at the path of this one, with the same arguments.
func (p *process) successor(ctx context.Context, inherits string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.program, os.Args[1:]...) //nolint:gosec // this program, or its replacement
	cmd.Args[0] = os.Args[0]
	cmd.Env = append(os.Environ(), inheritVariable+"="+inherits)
	return cmd
}

// programPath is where the next release of this program will be installed: the name by
// which it was started, which may be a link to a version, or else its file.
func programPath() (string, error) {
	file, err := os.Executable()
	if err != nil {
		return "", err
	}
	named, err := exec.LookPath(os.Args[0])
	if err != nil || !sameFile(named, file) {
		return file, nil //nolint:nilerr // the name leads elsewhere
	}
	return filepath.Abs(named)
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// fatalError returns the last message in a process's output, including its indented continuation lines.
func fatalError(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	first := len(lines) - 1
	for first > 0 && strings.HasPrefix(lines[first], " ") {
		first--
	}
	return strings.Join(lines[first:], "\n")
}

// startSuccessor starts the new binary and returns once it is serving. After an error, the new process has
// exited.
func (p *process) startSuccessor() (child *exec.Cmd, err error) {
	given, err := p.sockets.Files()
	if err != nil {
		return nil, err
	}
	var h inheritance
	ready, waiting, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer ready.Close() //nolint:errcheck // read-only, so the error does not matter
	files := []*os.File{waiting}
	for _, s := range given {
		h.Sockets = append(h.Sockets, inheritedSocket{s.ID, s.Address, s.Owned})
		files = append(files, s.File)
	}
	text, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	cmd := p.successor(context.Background(), string(text))
	cmd.Env = append(cmd.Env, p.systemd.env...)
	cmd.ExtraFiles, cmd.Stdin, cmd.Stdout, cmd.Stderr = files, os.Stdin, os.Stdout, os.Stderr
	err = cmd.Start()
	for _, f := range files {
		_ = f.Close() // the new program has its own
	}
	if err != nil {
		return nil, err
	}
	if err := awaitReady(ready); err != nil {
		_ = cmd.Process.Kill() // an error means that it has ended
		return nil, errors.Join(err, cmd.Wait())
	}
	return cmd, nil
}

// supervise returns promptly if systemd knows about the new process. Otherwise whatever started this process
// (a container, a supervisor or a shell) is waiting for it to exit, so it stays alive as long as the new one,
// and forwards signals.
func (p *process) supervise(ctx context.Context, child *exec.Cmd) error {
	if err := p.sockets.Leave(); err != nil {
		return err
	}
	if p.systemd.present() {
		p.forwardPendingSignal(child)
		err := errors.Join(p.systemd.successor(child.Process.Pid), child.Process.Release())
		p.awaitDrained()
		return err
	}
	debug.FreeOSMemory()
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }() //arch:ok waited for below
	for done := ctx.Done(); ; {
		select {
		case err := <-ended:
			return err
		case s := <-p.signals:
			_ = child.Process.Signal(s) // an error means that it has ended
		case s := <-p.reloads:
			_ = child.Process.Signal(s)
		case <-done:
			_ = child.Process.Signal(syscall.SIGTERM)
			done = nil
		}
	}
}

// forwardPendingSignal gives the new program a signal that came while it was starting.
func (p *process) forwardPendingSignal(child *exec.Cmd) {
	select {
	case s := <-p.signals:
		_ = child.Process.Signal(s) // an error means that it has ended
	default:
	}
}

func awaitReady(ready *os.File) error {
	if err := ready.SetReadDeadline(time.Now().Add(upgradeTimeout)); err != nil {
		return err
	}
	if n, err := ready.Read(make([]byte, 1)); errors.Is(err, io.EOF) {
		return errors.New("the new process exited before it was ready")
	} else if n == 0 {
		return fmt.Errorf("the new process was not ready within %v: %w", upgradeTimeout, err)
	}
	return nil
}
