package listeners

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/syserr"
)

// staleProbeTimeout limits the test connection to an existing socket file.
const staleProbeTimeout = time.Second

// UnixSock listens on a Unix socket. Connections are handed over as the
// *net.UnixConn itself.
type UnixSock struct{ acceptor }

// NewUnixSock returns a listener for the socket file path; on Linux "@name" is an
// abstract socket without a file. A socket left behind by a dead program is
// removed by Listen; a live one, or a file of another kind, is not touched and
// makes Listen fail. Close removes the file. cfg may be left out.
func NewUnixSock(id, path string, cfg ...*Config) *UnixSock {
	var first *Config
	if len(cfg) > 0 {
		first = cfg[0]
	}
	l := &UnixSock{newAcceptor(id, "unix", path, first)}
	l.bind = func() (net.Listener, error) {
		ln, err := l.cfg.Sockets.open(&l.acceptor, l.address, func() (net.Listener, error) { return bindUnix(path, l.cfg.UnixMode) })
		if err == nil && l.cfg.Sockets != nil {
			if err := setMode(path, l.cfg.UnixMode); err != nil { // a saved socket may have had another mode
				return nil, errors.Join(fmt.Errorf("%w; if systemd owns the socket, set SocketMode= in the socket unit and remove the mode here", err), ln.Close())
			}
		}
		return ln, err
	}
	return l
}

// bindUnix clears a stale file away, listens and sets the file's permissions.
func bindUnix(path string, mode os.FileMode) (net.Listener, error) {
	abstract := isAbstract(path)
	if !abstract {
		if err := removeStale(path); err != nil {
			return nil, err
		}
	}
	var lc net.ListenConfig
	ln, err := lc.Listen(context.Background(), "unix", path)
	if errors.Is(err, syscall.EINVAL) {
		return nil, fmt.Errorf("%w; the path may be too long (most systems allow about 100 bytes)", cause(err))
	}
	if err != nil || abstract {
		return ln, err
	}
	if err := setMode(path, mode); err != nil {
		ln.Close() // the earlier error is the one to report
		return nil, err
	}
	return newOwnedSocket(ln, path)
}

// setMode gives the socket's file its permissions, if there is one and some are wanted.
func setMode(path string, mode os.FileMode) error {
	if mode == 0 || isAbstract(path) {
		return nil
	}
	if err := os.Chmod(path, mode); err != nil {
		return fmt.Errorf("set permissions: %w", err)
	}
	return nil
}

// removeStale removes path if it is a socket on which nobody listens.
func removeStale(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("inspect existing file: %w", err)
	}
	if info.Mode().Type() != fs.ModeSocket {
		return errors.New("the path exists and is not a socket; remove the file or choose another path")
	}
	dialer := net.Dialer{Timeout: staleProbeTimeout}
	conn, err := dialer.DialContext(context.Background(), "unix", path)
	if err == nil {
		conn.Close() // it was only a test
	}
	return removeIfRefused(path, err)
}

// removeIfRefused removes a socket's file if the result of connecting to it shows that nobody listens.
func removeIfRefused(path string, dialErr error) error {
	if dialErr == nil {
		return syserr.EADDRINUSE
	}
	if !errors.Is(dialErr, syserr.ECONNREFUSED) {
		return fmt.Errorf("cannot determine whether the existing socket is in use (%w); remove it or choose another path", cause(dialErr))
	}
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("remove stale socket: %w", err)
	}
	return nil
}

// ownedSocket removes its file on Close, unless the file has been replaced.
type ownedSocket struct {
	net.Listener
	path    string
	created os.FileInfo
}

func newOwnedSocket(ln net.Listener, path string) (net.Listener, error) {
	made, err := os.Lstat(path)
	if err != nil {
		ln.Close() // the earlier error is the one to report
		return nil, fmt.Errorf("inspect new socket: %w", err)
	}
	if unix, ok := ln.(*net.UnixListener); ok {
		unix.SetUnlinkOnClose(false)
	}
	return &ownedSocket{Listener: ln, path: path, created: made}, nil
}

var _ conninfo.FileListener = (*ownedSocket)(nil)

// File returns the socket's file, to pass to another process.
func (s *ownedSocket) File() (*os.File, error) { return fileOf(s.Listener) }

// Close removes the file and stops listening.
func (s *ownedSocket) Close() error {
	if now, err := os.Lstat(s.path); err == nil && os.SameFile(now, s.created) {
		if err := os.Remove(s.path); err != nil {
			return errors.Join(err, s.Listener.Close())
		}
	}
	return s.Listener.Close()
}
