package loopback

import "net"

// DialAddress returns an address at which local programs can reach a listener: localhost if
// it listens on all addresses.
func DialAddress(address string) (reachable string, everywhere bool) {
	host, port, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err == nil && ip != nil && ip.IsUnspecified() {
		return net.JoinHostPort("localhost", port), true
	}
	return address, false
}
