//go:build !linux

package crash

import (
	"context"
	"errors"
	"net"
)

// Network needs Linux.
type Network struct{}

// NewNetwork returns an error.
func NewNetwork() (*Network, error) { return nil, errors.ErrUnsupported }

// Close does nothing.
func (*Network) Close() error { return nil }

func (*Network) hosts() []string { return nil }

func (*Network) through(int) []string { return nil }

func (*Network) dial(context.Context, int, string) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

func (*Network) cut(int, int) error { return errors.ErrUnsupported }

func (*Network) throttle(int) error { return errors.ErrUnsupported }

func (*Network) unthrottle(int) error { return errors.ErrUnsupported }

func (*Network) join() error { return errors.ErrUnsupported }
