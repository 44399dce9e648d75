package serve

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// notifier reports the service's state to systemd (sd_notify). Without systemd, whose socket NOTIFY_SOCKET
// names, it does nothing. It removes the variables from the environment, so that children do not inherit
// them.
type notifier struct {
	socket           *net.UnixAddr
	watchdogInterval time.Duration // between watchdog pings, 0 for none

	env []string // the original variables, for the process that takes over in an upgrade

	stop     context.CancelFunc
	watchdog sync.WaitGroup // the goroutine of watch
}

// newNotifier reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID.
func newNotifier() *notifier {
	n := new(notifier)
	name := os.Getenv("NOTIFY_SOCKET")
	usec, pid := os.Getenv("WATCHDOG_USEC"), os.Getenv("WATCHDOG_PID")
	for _, v := range []string{"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"} {
		_ = os.Unsetenv(v) // the names are valid
	}
	if name == "" || name[0] != '/' && name[0] != '@' {
		return n
	}
	n.socket = &net.UnixAddr{Name: name, Net: "unixgram"}
	n.env = []string{"NOTIFY_SOCKET=" + name, "WATCHDOG_USEC=" + usec}
	if pid == "" || pid == strconv.Itoa(os.Getpid()) {
		if limit, err := strconv.ParseInt(usec, 10, 64); err == nil && limit > 0 {
			n.watchdogInterval = time.Duration(limit) * time.Microsecond / 3
		}
	}
	return n
}

// service reports the state of a running broker to systemd.
type service struct {
	*notifier
	log *slog.Logger
}

// notifyStart reports to systemd that the broker or node is ready, and starts watchdog pings that continue as long as
// probe, which takes its locks, returns. The caller calls end before it shuts down.
func notifyStart(n *notifier, status string, probe func(), log *slog.Logger) *service {
	s := &service{n, log}
	s.check(s.ready(status))
	s.close() // stop the pings that pause started
	s.watch(func(context.Context) error { probe(); return nil })
	return s
}

const followingStatus = "proxying clients to the leader"

// aroundReload reports a reload to systemd; the reload logs its own errors.
func (s *service) aroundReload(reload func() error) {
	s.check(s.reloading())
	status := "serving clients"
	err := reload()
	if err != nil {
		status = "serving clients; configuration reload failed"
	}
	s.check(s.ready(status))
	s.check(s.reloaded(err))
}

// end reports that the broker is ending.
func (s *service) end() { s.check(s.stopping()) }

// pause reports that another instance or process will serve soon. Until then, watchdog pings are sent
// unconditionally, because systemd still expects them.
func (s *service) pause() {
	s.check(s.reloading())
	s.close()
	s.watch(func(context.Context) error { return nil })
}

func (s *service) check(err error) {
	if err != nil {
		s.log.Warn("cannot notify systemd", "err", err)
	}
}

// ready reports that the service is up, or up again after reloading.
func (n *notifier) ready(status string) error { return n.send("READY=1\nSTATUS=" + status) }

// reloading reports that a reload has begun; ready ends it.
func (n *notifier) reloading() error {
	state := "RELOADING=1"
	if usec, ok := monotonicMicroseconds(); ok {
		state += "\nMONOTONIC_USEC=" + strconv.FormatInt(usec, 10)
	}
	return n.send(state)
}

// reloaded passes the result of a reload to the unit's ExecReload command, since sd_notify cannot report a failed one.
// The file is empty after a success.
func (n *notifier) reloaded(result error) error {
	dir, _, _ := strings.Cut(os.Getenv("RUNTIME_DIRECTORY"), ":") // see systemd.exec(5)
	if !n.present() || dir == "" {
		return nil
	}
	var text []byte
	if result != nil {
		text = fmt.Appendln(nil, "the configuration was not reloaded:", result)
	}
	return wholefile.Replace(filepath.Join(dir, "reload-result"), text, wholefile.Own)
}

// successor reports that another process is now the service's main process, and is
// serving: what that process reported earlier is ignored.
func (n *notifier) successor(pid int) error {
	return n.send("MAINPID=" + strconv.Itoa(pid) + "\nREADY=1")
}

// present reports whether systemd is there.
func (n *notifier) present() bool { return n.socket != nil }

// stopping reports that the service is ending, and stops the watchdog pings:
// systemd detects a hanging shutdown with its own timeout.
func (n *notifier) stopping() error {
	defer n.close()
	return n.send("STOPPING=1")
}

// watch sends a watchdog ping, if systemd asks for them, each time alive
// returns nil. While alive blocks, none is sent. close ends it.
func (n *notifier) watch(alive func(ctx context.Context) error) {
	if n.watchdogInterval == 0 {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	n.watchdog.Go(func() { // ends with close
		tick := time.NewTicker(n.watchdogInterval)
		defer tick.Stop()
		for {
			if alive(ctx) == nil {
				_ = n.send("WATCHDOG=1") // systemd detects missing pings
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	})
}

// close ends watch.
func (n *notifier) close() {
	if n.stop != nil {
		n.stop()
		n.watchdog.Wait()
		n.stop = nil
	}
}

// send writes one datagram.
func (n *notifier) send(state string) error {
	if n.socket == nil {
		return nil
	}
	conn, err := net.DialUnix(n.socket.Net, nil, n.socket)
	if err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	defer func() { _ = conn.Close() }() // a datagram is sent or not
	if _, err := conn.Write([]byte(state)); err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	return nil
}
