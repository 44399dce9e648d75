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

// Process is the program linnet on a data directory, killed with SIGKILL. That
// proves what the broker stores before it acknowledges, and how it starts again;
// it does not prove that anything reached the disk, for the system keeps what
// was written.
type Process struct {
	// Program and Env, added to the environment, name the program; Args follow
	// "serve" and its address.
	Program string
	Env     []string
	Args    []string
	// Through is a command that runs the program, empty for none.
	Through []string
	// Address is where it listens for clients; a free port of 127.0.0.1.
	Address string
	// Dir is the data directory. The process belongs to it alone.
	Dir string
	// Restart has Kill tell the broker to serve anew, so that the process goes on. End
	// ends it.
	Restart bool
	// Patience is how long a start may take; 30 s.
	Patience time.Duration

	said func(message string) // is told each message of the log; nil: nobody

	cmd  *brokerproc.Process // nil unless it is running
	last *brokerproc.Process // the latest process, for its log
}

var (
	_ Broker      = (*Process)(nil)
	_ interrupter = (*Process)(nil)
)

// launch starts the process.
func (p *Process) launch() error {
	args := []string{"serve", "-p", cmp.Or(p.Address, "127.0.0.1:0"), "--wsport", "off", "--data", p.Dir, "--log-format", "json"}
	cmd, err := brokerproc.Start(context.Background(), brokerproc.Options{
		Command: slices.Concat(p.Through, []string{p.Program}, args, p.Args), Env: p.Env, OnMessage: p.said,
	})
	if err == nil {
		p.cmd, p.last = cmd, cmd
	}
	return err
}

// command returns a command of the program.
func (p *Process) command(args ...string) *exec.Cmd {
	all := slices.Concat(p.Through, []string{p.Program}, args)
	cmd := exec.Command(all[0], all[1:]...) //nolint:gosec,noctx // the program under test; what serves is killed by Kill
	cmd.Env = append(cmd.Environ(), p.Env...)
	return cmd
}

// startPatience is the default of Process.Patience.
const startPatience = 30 * time.Second

// Start implements [Broker].
func (p *Process) Start(ctx context.Context) (func(context.Context) (net.Conn, error), error) {
	if p.cmd == nil { // else Kill has told it to serve anew
		if err := p.launch(); err != nil {
			return nil, err
		}
	}
	patience := p.Patience
	if patience == 0 {
		patience = startPatience
	}
	timer := time.NewTimer(patience)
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
		return nil, fmt.Errorf("%s is not ready after %s\n%s", p.Program, patience, p.Log())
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

// Kill implements [Broker]. A process that has ended by itself is an error.
func (p *Process) Kill() error {
	if err := p.hasEnded(); err != nil || p.cmd == nil {
		return err
	}
	if p.Restart {
		return p.restart()
	}
	return p.End()
}

// hasEnded returns an error if the process has ended by itself.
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

// Stop has the process end by itself, and with it a program that has taken over from it.
func (p *Process) Stop() error {
	if p.cmd == nil {
		return nil
	}
	err := p.cmd.Stop(syscall.SIGTERM, startPatience)
	p.cmd = nil
	return err
}

// restart returns when the broker serves anew.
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
