package crash

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"
)

// Upgrade replaces a running broker with "linnet upgrade" while many clients are connected and some of them
// publish. Zero fields select the default.
type Upgrade struct {
	// Broker is the initial process. The new binary is started with the same settings.
	Broker *Process
	// Next is the new binary; it defaults to the same one.
	Next string
	// Broken installs a new binary that passes the configuration check but fails to start.
	Broken bool
	// Clients is the number of connected clients; default 10,000.
	Clients int
	// Rate is the number of messages per second, half at QoS 1 and half at QoS 2; default 5,000.
	Rate int
	// Before and After are the durations of the load before and after the upgrade; default 10 s.
	Before, After time.Duration
	// Progress receives some lines; nil discards them.
	Progress io.Writer
}

// maximumPublishers bounds the number of publishers. Each has its own receiver.
const maximumPublishers = 100

// broken is a script that only passes the check before an upgrade.
const broken = "#!/bin/sh\n[ \"$_LINNET_INHERIT\" = check ] && exec echo broken\nexit 1\n"

// Run performs the upgrade. An error means that the run could not be completed; the report then covers the
// events so far.
func (u Upgrade) Run(ctx context.Context) (*UpgradeReport, error) {
	u = u.withDefaults()
	link, err := u.linkProgram()
	if err != nil {
		return nil, err
	}
	dial, err := u.Broker.Start(ctx)
	if err != nil {
		return nil, errors.Join(err, u.Broker.End())
	}
	s := newUpgradeLoad(dial, u)
	var clients sync.WaitGroup
	err = s.begin(ctx, &clients)
	if err == nil {
		err = u.upgrade(ctx, s, link)
	}
	s.end()
	clients.Wait()
	return s.report(), errors.Join(err, u.Broker.Stop())
}

func (u Upgrade) withDefaults() Upgrade {
	if u.Clients == 0 {
		u.Clients = 10_000
	}
	if u.Rate == 0 {
		u.Rate = 5_000
	}
	if u.Before == 0 {
		u.Before = 10 * time.Second
	}
	if u.After == 0 {
		u.After = 10 * time.Second
	}
	if u.Progress == nil {
		u.Progress = io.Discard
	}
	return u
}

// linkProgram makes the broker start through a symbolic link, which install can redirect.
func (u Upgrade) linkProgram() (link string, err error) {
	program, err := filepath.Abs(u.Broker.Program)
	if err != nil {
		return "", err
	}
	link = filepath.Join(u.Broker.Dir, "program")
	u.Broker.Program = link
	return link, os.Symlink(program, link)
}

// install points the link to the new binary.
func (u Upgrade) install(link string) error {
	next, err := os.Readlink(link)
	if u.Next != "" && err == nil {
		next, err = filepath.Abs(u.Next)
	}
	if u.Broken && err == nil {
		next = filepath.Join(u.Broker.Dir, "broken")
		err = os.WriteFile(next, []byte(broken), 0o700) //nolint:gosec // a program
	}
	if err == nil {
		err = os.Symlink(next, link+".next")
	}
	if err != nil {
		return err
	}
	return os.Rename(link+".next", link)
}

func (u Upgrade) upgrade(ctx context.Context, s *upgradeLoad, link string) error {
	first, err := os.Readlink(link)
	if err != nil {
		return err
	}
	if err := wait(ctx, u.Before); err != nil {
		return err
	}
	if err := u.install(link); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(u.Progress, "upgrading")
	cmd := exec.CommandContext(ctx, first, "upgrade", "--data", u.Broker.Dir) //nolint:gosec // the program under test
	cmd.Env = append(cmd.Environ(), u.Broker.Env...)
	answer, failed := cmd.CombinedOutput()
	s.answer = string(answer)
	_, _ = fmt.Fprint(u.Progress, s.answer)
	if (failed != nil) != u.Broken {
		return fmt.Errorf("linnet upgrade: %w: %s", orUnexpectedSuccess(failed), answer)
	}
	if err := s.awaitReconnects(ctx); err != nil {
		return err
	}
	return wait(ctx, u.After)
}

// orUnexpectedSuccess returns err, or if it is nil, an error for an upgrade that should have failed.
func orUnexpectedSuccess(err error) error {
	if err == nil {
		return errors.New("a broken program has taken over")
	}
	return err
}

func wait(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// UpgradeReport is what the clients saw.
type UpgradeReport struct {
	Clients      int
	Connects     int           // successful connects, including the first ones
	Refused      int           // connections that nobody accepted
	Cut          int           // connections that ended before the CONNACK
	Sent         int           // messages
	Acknowledged int           // messages
	Lost         int           // acknowledged messages that never arrived
	Twice        int           // QoS 2 messages that arrived more than once
	Forgotten    int           // durable sessions that were lost
	Pause        time.Duration // the longest time without any acknowledgment
	Away         time.Duration // the longest that a client was without a connection
	Answer       string        // the output of linnet upgrade
}

// Faults returns the number of violations.
func (r *UpgradeReport) Faults() int { return r.Refused + r.Lost + r.Twice + r.Forgotten }

// String formats the report.
func (r *UpgradeReport) String() string {
	return fmt.Sprintf(`%d clients, %d connects, %d refused, %d ended before the CONNACK
%d messages, %d acknowledged, %d of these lost, %d of QoS 2 came twice, %d sessions forgotten
longest pause of acknowledgements %v, longest time without a connection %v
`, r.Clients, r.Connects, r.Refused, r.Cut, r.Sent, r.Acknowledged, r.Lost, r.Twice, r.Forgotten,
		r.Pause.Round(time.Millisecond), r.Away.Round(time.Millisecond))
}
