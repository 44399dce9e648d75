package ratelimit

import "net/netip"

// SourcePrefix returns the prefix that is treated as one source: an IPv4 address, including an IPv4-mapped one, or
// the IPv6 /64 that one customer has. The result is invalid for an invalid address.
func SourcePrefix(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap()
	prefix, _ := addr.Prefix(min(addr.BitLen(), 64)) // the bits are right for the address
	return prefix
}
