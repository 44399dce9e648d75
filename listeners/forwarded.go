package listeners

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// forwardedAddr is a client address reported by an HTTP proxy, usually without a port.
type forwardedAddr netip.AddrPort

// Network returns "tcp".
func (forwardedAddr) Network() string { return "tcp" }

// String returns the address, with its port if that is known.
func (a forwardedAddr) String() string {
	ap := netip.AddrPort(a)
	if ap.Port() == 0 {
		return ap.Addr().String()
	}
	return ap.String()
}

// forwardedFor returns the client address that a trusted HTTP proxy reports in X-Forwarded-For or Forwarded
// (RFC 7239, section 5.2), or nil. Each proxy appends the address of its peer, so the last entry that is not
// a trusted proxy is used; the client may have forged earlier ones. For the same reason the two headers must
// agree: a proxy may write one and forward the other unchanged.
func forwardedFor(r *http.Request, trusted []netip.Prefix) (net.Addr, error) {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !contains(trusted, peer.Addr()) {
		return nil, nil //nolint:nilerr // a peer without an address is no proxy
	}
	common := lastUntrusted(elements(r.Header.Values("X-Forwarded-For")), trusted)
	standard := lastUntrusted(forElements(r.Header.Values("Forwarded")), trusted)
	switch {
	case common.IsValid() && standard.IsValid() && common.Addr() != standard.Addr():
		return nil, errors.New("X-Forwarded-For and Forwarded identify different clients; the proxy must set or remove both")
	case common.IsValid():
		return forwardedAddr(common), nil
	case standard.IsValid():
		return forwardedAddr(standard), nil
	}
	return nil, nil
}

// lastUntrusted returns the last address that is not a trusted proxy, or the first address if all are
// trusted. It returns the zero value if there is no address.
func lastUntrusted(named []string, trusted []netip.Prefix) (last netip.AddrPort) {
	for _, node := range slices.Backward(named) {
		ap, ok := parseNode(node)
		if !ok {
			return last // "unknown" or obfuscated: earlier entries cannot be trusted
		}
		last = ap
		if !contains(trusted, ap.Addr()) {
			return ap
		}
	}
	return last
}

// parseNode reads an address with or without port, IPv6 in brackets or not.
func parseNode(text string) (netip.AddrPort, bool) {
	if ap, err := netip.ParseAddrPort(text); err == nil {
		return netip.AddrPortFrom(ap.Addr().Unmap().WithZone(""), ap.Port()), true
	}
	addr, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	return netip.AddrPortFrom(addr.Unmap().WithZone(""), 0), err == nil
}

// elements returns the elements of a list that may span several header lines.
func elements(lines []string) (all []string) {
	for _, line := range lines {
		for one := range strings.SplitSeq(line, ",") {
			if one = strings.TrimSpace(one); one != "" {
				all = append(all, one)
			}
		}
	}
	return all
}

// forElements returns the "for" parameters of Forwarded headers.
func forElements(lines []string) (all []string) {
	for _, element := range elements(lines) {
		node := "unknown"
		for pair := range strings.SplitSeq(element, ";") {
			if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(name, "for") {
				node = strings.Trim(value, `"`)
			}
		}
		all = append(all, node)
	}
	return all
}
