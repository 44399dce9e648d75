//go:build !linux || 386

package tcpprogress

import "net"

func read(net.Conn) sample { return sample{} }
