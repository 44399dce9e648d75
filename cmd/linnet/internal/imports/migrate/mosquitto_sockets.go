package migrate

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/bindaddr"
)

// chooseSockets sets a listener's host and family so that it opens the same sockets as in Mosquitto, which binds every
// address of a name, and never accepts two families on one socket.
func (m *mosquittoFile) chooseSockets(l *mosquittoListener) {
	if l.port == 0 {
		l.family = ""
		return
	}
	sharesPort := slices.ContainsFunc(m.listeners, func(o *mosquittoListener) bool { return o != l && o.port == l.port })
	switch l.host {
	case "":
		l.host = map[string]string{bindaddr.IPv4: config.DefaultHost, bindaddr.IPv6: "::"}[l.family]
	case config.DefaultHost:
		l.family = bindaddr.IPv4
	case "::":
		l.family = bindaddr.IPv6
	}
	if l.device != "" && !l.bindToDevice() {
		l.restrictions = append(l.restrictions, restriction("bind_interface "+l.device+" on this host", "an existing interface, or its address"))
	}
	if l.protocol == "http_api" && l.family == bindaddr.IPv6 {
		l.restrictions = append(l.restrictions, restriction("socket_domain ipv6", "an IPv6 address"))
	}
	_, isDevice := bindaddr.OfInterface(l.host)
	switch addr, err := netip.ParseAddr(l.host); {
	case err == nil && !addr.IsUnspecified():
		l.family = "" // the address determines it
	case err == nil, l.host == "":
	case isDevice, !sharesPort: // otherwise, another listener may have one of the name's addresses
		l.family = cmp.Or(l.family, bindaddr.Both)
	}
}

// bindToDevice applies bind_interface, and reports whether that is possible.
func (l *mosquittoListener) bindToDevice() bool {
	if l.device == "lo" {
		if !isLocalHost(l.host) {
			l.host = "localhost"
		}
		return true
	}
	addresses, exists := bindaddr.OfInterface(l.device)
	if addr, _ := netip.ParseAddr(l.host); l.host != "" && !addr.IsUnspecified() {
		return slices.Contains(addresses, addr)
	}
	if !exists || l.protocol == "http_api" { // admin.address cannot name an interface
		return false
	}
	l.host = l.device
	return true
}
