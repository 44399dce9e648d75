//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

// storm is the result of a reconnect storm.
type storm struct {
	election, served float64 // seconds from the kill until a new leader serves, and from then until the last client is served
	cpu              float64 // of all nodes, in milliseconds per client
	direct           bool    // the clients' node leads
}

// compareFailover compares a failover with the reconnect storm of a single broker that has kept running.
func (o options) compareFailover(ctx context.Context, out io.Writer, programs []string) error {
	for range o.rounds {
		for _, program := range programs {
			one, err := o.storm(ctx, program, 1)
			if err != nil {
				return err
			}
			three, err := o.storm(ctx, program, 3)
			if err != nil {
				return err
			}
			printLine(out, "%s: single broker %.2f s, %.2f ms of CPU time per client; cluster %.2f s for the election + %.2f s, %.2f ms (the clients' node leads: %t)",
				program, one.served, one.cpu, three.election, three.served, three.cpu, three.direct)
			printLine(out, "%s: the storm takes %.2f times as long; target: at most 1.5", program, three.served/one.served)
		}
	}
	return nil
}

// users returns a password, and a password file in which every client's user has it.
func (o options) users(ctx context.Context, program string) (password, file string, err error) {
	password, hash, err := passwd.NewSecret()
	if err == nil && !o.generated {
		cmd := exec.CommandContext(ctx, program, "passwd", "hash")
		password = "chosen by a person" //nolint:gosec // of the benchmark's own users
		cmd.Stdin = strings.NewReader(password + "\n")
		var text []byte
		text, err = cmd.Output()
		hash = strings.TrimSpace(string(text))
	}
	var lines strings.Builder
	for i := range o.clients {
		fmt.Fprintf(&lines, "device%d:%s\n", i, hash)
	}
	return password, lines.String(), err
}

// settleTime lets the nodes store and replicate what the first logins have left.
const settleTime = 2 * time.Second

// storm connects the clients once, kills the leader if there are other nodes, and measures their return.
func (o options) storm(ctx context.Context, program string, nodes int) (s storm, err error) {
	password, file, err := o.users(ctx, program)
	if err != nil {
		return s, err
	}
	g := &group{program: program, profiles: o.profiles, passwords: file}
	defer func() { err = errors.Join(err, g.stop()) }()
	if err := g.start(ctx, nodes); err != nil {
		return s, err
	}
	<-time.After(settleTime)
	entrance, before := g.nodes[nodes-1], 0.0
	res, err := loadgen.Run(ctx, loadgen.Config{
		Pattern: "wave", URL: "tls://" + entrance.address, Insecure: true, Resume: true, Keep: true, Subscribers: o.clients, Count: 5, Rate: 20_000,
		Username: "device%i", Password: password, IdleTimeout: time.Minute,
		Restart: func(ctx context.Context) (pid int, err error) {
			if <-time.After(settleTime); nodes > 1 {
				s.election, err = g.failOver(ctx)
			}
			if err == nil {
				before, err = g.totalCPUTime()
			}
			return 0, err
		},
	})
	if err != nil {
		return s, err
	}
	after, err := g.totalCPUTime()
	s.served, s.cpu, s.direct = res.Seconds, (after-before)/1000/float64(o.clients), entrance == g.nodes[0]
	return s, err
}

// failOver kills the leader, and returns the seconds until another node serves.
func (g *group) failOver(ctx context.Context) (float64, error) {
	began, leader := time.Now(), g.nodes[0]
	g.nodes = g.nodes[1:]
	err := errors.Join(leader.Kill(), g.nodes[0].Await(ctx, g.findLeader))
	return time.Since(began).Seconds(), err
}

// totalCPUTime returns the CPU time of all running nodes, in microseconds.
func (g *group) totalCPUTime() (total float64, err error) {
	for _, m := range g.nodes {
		used, err := cpuTime(m.Process.Process.Pid)
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}
