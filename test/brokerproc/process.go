// Package brokerproc runs a broker, or another helper, as a child process of a benchmark or a test
// harness. It starts the process, waits until it is ready, keeps the end of its log for error
// messages, stops it, and reports its CPU time.
//
// It does not build executables, write configuration files or reserve ports.
package brokerproc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"time"
)

// Options describe a process.
type Options struct {
	// Command is the executable and its arguments.
	Command []string
	// Dir is the working directory. It defaults to the caller's.
	Dir string
	// Env is added to the caller's environment.
	Env []string
	// Stderr, if not nil, gets a copy of the standard error.
	Stderr io.Writer
	// OnMessage, if not nil, is called with the message of each JSON log line on the standard error.
	OnMessage func(message string)
	// LogFile, if not empty, is a file to which the process appends its standard output and error
	// directly, so that logging costs the caller no CPU time. Stderr, OnMessage and Ready then get nothing.
	LogFile string
}

// Process is a running or exited process.
type Process struct {
	Process *os.Process
	// Stdin and Stdout are set by StartSelf only.
	Stdin  io.WriteCloser
	Stdout *bufio.Reader

	cmd     *exec.Cmd
	logFile string
	output  *output
	done    chan struct{} // closed when the process has exited
	err     error         // from cmd.Wait; written before done is closed
}

// Start starts a process, which is killed when ctx is done.
func Start(ctx context.Context, o Options) (*Process, error) {
	p := newProcess(ctx, o)
	if o.LogFile != "" {
		log, err := os.OpenFile(o.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		defer func() { _ = log.Close() }() // the process has its own descriptor
		p.cmd.Stdout, p.cmd.Stderr = log, log
	}
	if err := p.start(); err != nil {
		return nil, err
	}
	return p, nil
}

// StartSelf runs the caller's own executable with other arguments, and connects Stdin and Stdout to
// it. Benchmarks use it to measure the CPU time of one role separately.
func StartSelf(ctx context.Context, args ...string) (*Process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := newProcess(ctx, Options{Command: append([]string{self}, args...), Stderr: os.Stderr})
	if p.Stdin, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	// Cmd.StdoutPipe would be closed when the process exits, and unread output would be lost.
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = w.Close() }() // the process has its own descriptor
	p.cmd.Stdout, p.Stdout = w, bufio.NewReader(r)
	if err := p.start(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return p, nil
}

func newProcess(ctx context.Context, o Options) *Process {
	cmd := exec.CommandContext(ctx, o.Command[0], o.Command[1:]...) //nolint:gosec // the caller chooses what to test
	out := &output{ready: make(chan string, 1), onMessage: o.OnMessage, copyTo: o.Stderr}
	cmd.Dir, cmd.Stderr = o.Dir, out
	cmd.Env = append(cmd.Environ(), o.Env...)
	return &Process{cmd: cmd, logFile: o.LogFile, output: out, done: make(chan struct{})}
}

func (p *Process) start() error {
	if err := p.cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.cmd.Path, err)
	}
	p.Process = p.cmd.Process
	go func() { p.err = p.cmd.Wait(); close(p.done) }() //arch:ok returns when the process exits; see Wait
	return nil
}

// Ready delivers the address of the MQTT listener each time that linnet logs "ready". At most one
// address is buffered.
func (p *Process) Ready() <-chan string { return p.output.ready }

// AwaitReady waits until linnet logs "ready", and returns the address of its MQTT listener. It fails
// if the process exits or ctx is done first.
func (p *Process) AwaitReady(ctx context.Context) (address string, err error) {
	select {
	case address = <-p.Ready():
		return address, nil
	case <-p.done:
		return "", p.exitedEarly()
	case <-ctx.Done():
		return "", fmt.Errorf("%s is not ready: %w\n%s", p.cmd.Path, ctx.Err(), p.Log())
	}
}

// AwaitListening waits until an address accepts connections. Unlike AwaitReady, it works with any
// broker and log level. It fails if the process exits or ctx is done first.
func (p *Process) AwaitListening(ctx context.Context, network, address string) error {
	return p.Await(ctx, func() error {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// Await polls check until it returns nil. It fails if the process exits or ctx is done first.
func (p *Process) Await(ctx context.Context, check func() error) error {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-ticker.C:
		case <-p.done:
			return p.exitedEarly()
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w\n%s", p.cmd.Path, err, p.Log())
		}
	}
}

func (p *Process) exitedEarly() error {
	return fmt.Errorf("%s exited during startup: %s\n%s", p.cmd.Path, p.cmd.ProcessState, p.Log())
}

// Done is closed when the process has exited and its standard error is closed. After a binary
// upgrade, that includes the successor, which inherits the standard error.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits for Done, and returns the result of exec.Cmd.Wait. It may be called repeatedly.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Stop sends a signal and returns the result of Wait. If the process does not exit in time, Stop
// kills it and returns an error.
func (p *Process) Stop(signal os.Signal, timeout time.Duration) error {
	if err := p.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return errors.Join(err, p.Kill()) // Windows supports no other signal
	}
	select {
	case <-p.done:
		return p.err
	case <-time.After(timeout):
		return errors.Join(fmt.Errorf("%s did not exit within %s", p.cmd.Path, timeout), p.Kill())
	}
}

// Kill kills the process and waits for Done. It returns an error if the process had already exited.
func (p *Process) Kill() error {
	err := p.Process.Kill()
	<-p.done
	return err
}

// State waits for Done, and returns the exit status and the resource usage.
func (p *Process) State() *os.ProcessState {
	<-p.done
	return p.cmd.ProcessState
}

// CPUTime waits for Done, and returns the sum of user and system time.
func (p *Process) CPUTime() time.Duration { return p.State().UserTime() + p.State().SystemTime() }

// Log returns the last few kilobytes of the standard error, or of Options.LogFile.
func (p *Process) Log() string {
	if p.logFile == "" {
		return p.output.String()
	}
	text, err := os.ReadFile(p.logFile)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-tailBytes):])
}
