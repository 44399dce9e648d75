package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/bindaddr"
	"github.com/linnetmq/linnet/internal/syserr"
)

// probeFile returns an error if a file could not be opened for writing or created, along with its directories.
func probeFile(path string) error {
	info, err := os.Stat(path)
	switch {
	case path == "":
		return nil
	case err != nil:
		return probeCreate(path)
	case info.IsDir():
		return fmt.Errorf("%s is a directory; give the path of a file", path)
	}
	if err := mayWrite(path); err != nil {
		return fmt.Errorf("cannot write to %s: %w; make it writable for this user, or choose another path", path, err)
	}
	return nil
}

// probeCreate returns an error if a file or directory could not be created, along with its parents.
func probeCreate(path string) error {
	dir := filepath.Dir(path)
	info, err := os.Stat(dir)
	for err != nil && filepath.Dir(dir) != dir {
		dir = filepath.Dir(dir)
		info, err = os.Stat(dir)
	}
	switch {
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory; choose another path", dir)
	}
	if err := mayWrite(dir); err != nil {
		return fmt.Errorf("cannot create %s: %w; make %s writable for this user, or choose another path", path, err, dir)
	}
	return nil
}

// probeParent returns an error if a file's directory is missing, unless it is the data directory, which a start creates.
func (p *plan) probeParent(path string) error {
	dir := filepath.Dir(path)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && dir != filepath.Clean(p.config.DataDir) {
		return fmt.Errorf("the directory %s does not exist; create it, or choose another path", dir)
	}
	return nil
}

// probeListener returns an error if a listener could not bind its address.
func (p *plan) probeListener(l *config.Listener) error {
	switch {
	case l.OverUDP():
		return probed(new(net.ListenConfig).ListenPacket(context.Background(), "udp", l.Address))
	case l.Protocol != config.Unix:
		addresses, err := bindaddr.Resolve(l.Address, l.AddressFamily)
		if err != nil {
			return err
		}
		return probed(new(net.ListenConfig).Listen(context.Background(), bindaddr.Network(l.AddressFamily), addresses[0]))
	case strings.HasPrefix(l.Address, "@"): // an abstract socket has no file
		return probed(new(net.ListenConfig).Listen(context.Background(), "unix", l.Address))
	}
	if info, err := os.Lstat(l.Address); err == nil && (info.IsDir() || info.Mode().IsRegular()) {
		return fmt.Errorf("%s exists and is not a socket; choose another path", l.Address)
	}
	return cmp.Or(p.probeParent(l.Address), probeCreate(l.Address))
}

// probePort tries to listen on a TCP address.
func probePort(address string) error {
	return probed(new(net.ListenConfig).Listen(context.Background(), "tcp", address))
}

func probed(socket io.Closer, err error) error {
	if err != nil {
		return fmt.Errorf("%w; choose another address, or stop the process that is using it", err)
	}
	return socket.Close()
}

// inspectPeerPort probes the port for other nodes. Its address belongs to one host, and a check often runs on
// another, so only a port that is in use is an error.
func (p *plan) inspectPeerPort(address string) {
	const key = "cluster.address"
	if err := probePort(address); errors.Is(err, syserr.EADDRINUSE) {
		p.fail(key, err)
	} else if err != nil {
		p.warn(key, "the broker would not start on this host: %v", errors.Unwrap(err))
	}
}
