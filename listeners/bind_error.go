package listeners

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"github.com/linnetmq/linnet/internal/syserr"
)

// bindError turns a bind error into an error that names the address, keeps the
// cause for errors.Is, and suggests a fix where one is known.
func bindError(address string, err error) error {
	if remedy := remedyFor(err); remedy != "" {
		return fmt.Errorf("listen on %s: %w; %s", address, cause(err), remedy)
	}
	return fmt.Errorf("listen on %s: %w", address, cause(err))
}

// cause strips the layers of the net package that only repeat operation and address.
func cause(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		err = op.Err
	}
	if addr, ok := errors.AsType[*net.AddrError](err); ok {
		return errors.New(addr.Err)
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		return call.Err
	}
	return err
}

func remedyFor(err error) string {
	switch {
	case errors.Is(err, syserr.EADDRINUSE):
		return "stop the process that is using this address, or choose another address"
	case errors.Is(err, syscall.EACCES), errors.Is(err, syscall.EPERM):
		return "ports below 1024 require root or CAP_NET_BIND_SERVICE, and a socket file requires a writable directory"
	case errors.Is(err, syserr.EADDRNOTAVAIL):
		return "this host does not have that address; use one of its addresses, or only :port to listen on all of them"
	}
	if _, ok := errors.AsType[*net.AddrError](err); ok {
		return "use host:port, for example :1883 or 127.0.0.1:1883"
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return "no such host or service; use an IP address and a port number"
	}
	return ""
}
