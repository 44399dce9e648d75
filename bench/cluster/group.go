//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/linnetmq/linnet/test/testport"
)

// group is one broker, or the machines of a cluster with TLS between them.
type group struct {
	program, profiles string

	dir      string
	machines []*machine // the one that serves is the first
	releases []func()   // of ports
	logs     sync.WaitGroup
}

// machine is a process.
type machine struct {
	cmd     *exec.Cmd
	address string // for clients
	last    string // line of its log
}

// start returns when one of n machines serves. The group must be stopped after an error, too.
func (g *group) start(ctx context.Context, n int) (err error) {
	if g.dir, err = os.MkdirTemp("", "linnet-cluster"); err != nil {
		return err
	}
	addresses, err := g.reserve(2 * n)
	if err != nil {
		return err
	}
	certs := exec.CommandContext(ctx, g.program, "certs", "--dir", g.dir, "--machine", "127.0.0.1") //nolint:gosec // the program that the user names
	if out, err := certs.CombinedOutput(); err != nil {
		return fmt.Errorf("make certificates: %w: %s", err, out)
	}
	serving, ended := make(chan int, n), make(chan int, n)
	for i := range n {
		m := &machine{address: addresses[n+i]}
		log, err := m.start(ctx, g.program, filepath.Join(g.dir, fmt.Sprint(i, ".yaml")), g.configuration(i, m.address, addresses[:n]))
		if err != nil {
			return err
		}
		g.machines = append(g.machines, m)
		g.logs.Go(func() {
			m.follow(log, sync.OnceFunc(func() { serving <- i }))
			ended <- i
		})
	}
	select {
	case i := <-serving:
		g.machines[0], g.machines[i] = g.machines[i], g.machines[0]
		return nil
	case i := <-ended:
		return fmt.Errorf("a machine has ended: %s", g.machines[i].last)
	}
}

func (g *group) reserve(n int) (addresses []string, err error) {
	for range n {
		port, release, err := testport.Reserve()
		if err != nil {
			return nil, err
		}
		g.releases = append(g.releases, release)
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	return addresses, nil
}

// configuration is that of machine i among all.
func (g *group) configuration(i int, clients string, all []string) string {
	text := fmt.Sprintf("data_dir: '%d'\nlisteners: [{protocol: tcp, address: %q}]\nadmin: {address: '127.0.0.1:0'}\n", i, clients)
	if len(all) > 1 {
		text += fmt.Sprintf("cluster: {address: %q, machines: ['%s'], cert_file: 127.0.0.1.pem, key_file: 127.0.0.1.key, ca_file: ca.pem}\n",
			all[i], strings.Join(all, "', '"))
	}
	if g.profiles != "" {
		text += fmt.Sprintf("profile: {cpu_file: %q}\n", filepath.Join(g.profiles, fmt.Sprintf("%d-of-%d.pprof", i+1, len(all))))
	}
	return text
}

func (m *machine) start(ctx context.Context, program, file, configuration string) (log io.Reader, err error) {
	if err := os.WriteFile(file, []byte(configuration), 0o600); err != nil {
		return nil, err
	}
	m.cmd = exec.CommandContext(ctx, program, "serve", "-c", file) //nolint:gosec // the program that the user names
	m.cmd.Dir = filepath.Dir(file)
	if log, err = m.cmd.StderrPipe(); err != nil {
		return nil, err
	}
	return log, m.cmd.Start()
}

// follow reads the log to its end.
func (m *machine) follow(log io.Reader, serves func()) {
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if m.last = lines.Text(); strings.Contains(m.last, `"msg":"ready"`) {
			serves()
		}
	}
}

// stop ends all machines at once.
func (g *group) stop() (err error) {
	for _, m := range g.machines {
		err = errors.Join(err, m.cmd.Process.Signal(syscall.SIGTERM))
	}
	g.logs.Wait()
	for _, m := range g.machines {
		if failed := m.cmd.Wait(); failed != nil {
			err = errors.Join(err, fmt.Errorf("%w: %s", failed, m.last))
		}
	}
	for _, release := range g.releases {
		release()
	}
	return errors.Join(err, os.RemoveAll(g.dir))
}

// costs returns the microseconds that each machine of a stopped group has taken for a message.
func (g *group) costs(messages int64) (costs []float64) {
	for _, m := range g.machines {
		used := m.cmd.ProcessState.UserTime() + m.cmd.ProcessState.SystemTime()
		costs = append(costs, float64(used.Microseconds())/float64(messages))
	}
	return costs
}
