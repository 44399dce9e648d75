// Package bindaddr determines which sockets a TCP listener opens for an address and an address family.
package bindaddr

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// The address families. Without one, Go decides: 0.0.0.0 and :: accept both, and a name stands for one address.
const (
	IPv4 = "ipv4"
	IPv6 = "ipv6"
	Both = "both"
)

// Network returns the name of a family for net.Listen.
func Network(family string) string {
	return "tcp" + map[string]string{IPv4: "4", IPv6: "6"}[family]
}

// Includes reports whether an address belongs to a family.
func Includes(family string, addr netip.Addr) bool {
	if addr.Unmap().Is4() {
		return family != IPv6
	}
	return family != IPv4
}

// Only returns the single family that a listener on a host uses, or "" if it may use both.
func Only(host, family string) string {
	switch addr, err := netip.ParseAddr(host); {
	case family == IPv4, family == IPv6:
		return family
	case err != nil, addr.IsUnspecified():
		return ""
	case Includes(IPv4, addr):
		return IPv4
	}
	return IPv6
}

// Resolve returns at least one address for net.Listen, with IPv4 first. With a family, the name of a host or network
// interface stands for all its addresses in that family.
func Resolve(address, family string) (all []string, err error) {
	if !slices.Contains([]string{"", IPv4, IPv6, Both}, family) {
		return nil, fmt.Errorf("unknown address family %q; use ipv4, ipv6 or both", family)
	}
	host, port, _ := net.SplitHostPort(address) // net.Listen reports an error
	if family == "" || host == "" {
		return []string{address}, nil
	}
	found, err := lookup(host)
	if err != nil {
		return nil, err
	}
	for i := range found {
		found[i] = found[i].Unmap()
	}
	slices.SortFunc(found, netip.Addr.Compare)
	for _, addr := range slices.Compact(found) {
		if Includes(family, addr) {
			all = append(all, net.JoinHostPort(addr.String(), port))
		}
	}
	if all == nil {
		return nil, fmt.Errorf("%s has no address of the listener's address family (%s)", host, family)
	}
	return all, nil
}

func lookup(host string) ([]netip.Addr, error) {
	if host == "localhost" { // RFC 6761, 6.3
		return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}, nil
	}
	if all, exists := OfInterface(host); exists {
		return all, nil
	}
	return net.DefaultResolver.LookupNetIP(context.Background(), "ip", host)
}

// OfInterface returns the current addresses of a network interface.
func OfInterface(name string) (all []netip.Addr, exists bool) {
	device, err := net.InterfaceByName(name)
	if err != nil {
		return nil, false
	}
	networks, err := device.Addrs()
	for _, network := range networks {
		if prefix, err := netip.ParsePrefix(network.String()); err == nil {
			addr := prefix.Addr()
			if addr.IsLinkLocalUnicast() {
				addr = addr.WithZone(name)
			}
			all = append(all, addr)
		}
	}
	return all, err == nil
}
