package crash

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
)

// Process is the linnet binary running on a data directory, killed with SIGKILL. That tests what the broker
// stores before it acknowledges, and how it recovers. It does not prove that anything reached the disk,
// because the operating system keeps what was written.
type Process struct {
	// Program is the binary, and Env is added to its environment. Args follow "serve" and the address.
	Program string
	Env     []string
	Args    []string
	// Through is an optional wrapper command that runs the binary.
	Through []string
	// Address is where the broker listens for clients. The default is a free port on 127.0.0.1.
	Address string
	// OwnListeners means that the configuration has the listeners, including one at Address.
	OwnListeners bool
	// Dir is the data directory, which only this process uses.
	Dir string
	// WorkDir is the working directory. It defaults to the caller's.
	WorkDir string
	// Restart makes Kill restart the broker in place, so that the process keeps running. End kills it.
	Restart bool
	// Patience is the timeout for a start. The default is 30 s.
	Patience time.Duration

	onLog func(message string) // called with each log message, if not nil

	cmd  *brokerproc.Process // nil unless it is running
	last *brokerproc.Process // the latest process, for its log
}

var (
	_ Broker      = (*Process)(nil)
	_ interrupter = (*Process)(nil)
)

// launch starts the process.
func (p *Process) launch() error {
	args := []string{"serve", "--data", p.Dir, "--log-format", "json"}
	if !p.OwnListeners {
		args = append(args, "-p", cmp.Or(p.Address, "127.0.0.1:0"), "--wsport", "off")
	}
	cmd, err := brokerproc.Start(context.Background(), brokerproc.Options{
		Command: slices.Concat(p.Through, []string{p.Program}, args, p.Args), Dir: p.WorkDir, Env: p.Env, OnMessage: p.onLog,
	})
	if err == nil {
		p.cmd, p.last = cmd, cmd
	}
	return err
}

// command returns a command that runs the binary.
func (p *Process) command(args ...string) *exec.Cmd {
	all := slices.Concat(p.Through, []string{p.Program}, args)
	cmd := exec.Command(all[0], all[1:]...) //nolint:gosec,noctx // the program under test; what serves is killed by Kill
	cmd.Dir = p.WorkDir
	cmd.Env = append(cmd.Environ(), p.Env...)
	return cmd
}

// startTimeout is the default of Process.Patience.
const startTimeout = 30 * time.Second

// Start implements [Broker].
func (p *Process) Start(ctx context.Context) (func(context.Context) (net.Conn, error), error) {
	if p.cmd == nil { // otherwise Kill has restarted it in place
		if err := p.launch(); err != nil {
			return nil, err
		}
	}
	timeout := p.Patience
	if timeout == 0 {
		timeout = startTimeout
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case address := <-p.cmd.Ready():
		return func(ctx context.Context) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", address)
		}, nil
	case <-p.cmd.Done():
		p.cmd = nil
		return nil, fmt.Errorf("%s ended at its start: %w\n%s", p.Program, p.last.Wait(), p.Log())
	case <-timer.C:
		return nil, fmt.Errorf("%s is not ready after %s\n%s", p.Program, timeout, p.Log())
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// StartInterrupted implements interrupter.
func (p *Process) StartInterrupted(ctx context.Context, d time.Duration) error {
	if err := p.launch(); err != nil {
		return err
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.cmd.Ready():
	case <-ctx.Done():
	}
	return p.Kill()
}

// Kill implements [Broker]. It returns an error if the process has already exited.
func (p *Process) Kill() error {
	if err := p.hasEnded(); err != nil || p.cmd == nil {
		return err
	}
	if p.Restart {
		return p.restart()
	}
	return p.End()
}

// hasEnded returns an error if the process has exited.
func (p *Process) hasEnded() error {
	if p.cmd == nil {
		return nil
	}
	select {
	case <-p.cmd.Done():
		p.cmd = nil
		return fmt.Errorf("%s ended by itself: %w\n%s", p.Program, p.last.Wait(), p.Log())
	default:
		return nil
	}
}

// End kills the process.
func (p *Process) End() error {
	if p.cmd == nil {
		return nil
	}
	err := p.cmd.Kill()
	p.cmd = nil
	return err
}

// Stop shuts the process down gracefully, along with any process that has replaced it in an upgrade.
func (p *Process) Stop() error {
	if p.cmd == nil {
		return nil
	}
	err := p.cmd.Stop(syscall.SIGTERM, startTimeout)
	p.cmd = nil
	return err
}

// restart restarts the broker in place, and waits until it is serving again.
func (p *Process) restart() error {
	if out, err := p.command("reload", "--restart", "--data", p.Dir).CombinedOutput(); err != nil {
		return fmt.Errorf("restart %s: %w\n%s\n%s", p.Program, err, out, p.Log())
	}
	return nil
}

// Log implements [Broker].
func (p *Process) Log() string {
	if p.last == nil {
		return ""
	}
	return p.last.Log()
}
