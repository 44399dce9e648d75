package migrate

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate/hocon"
	"github.com/linnetmq/linnet/internal/erlang"
)

// emqxProxies is what a proxy in front of a WebSocket listener would change. EMQX takes a client's
// address from X-Forwarded-For, whoever sends it; Linnet must know the proxy, which no file names.
type emqxProxies struct {
	listeners []string // that admit clients, and read that header in EMQX
	byAddress string   // the first setting that depends on client addresses; "" if there is none
}

func (im *emqx) decidesByAddress(what string) {
	im.proxies.byAddress = cmp.Or(im.proxies.byAddress, what)
}

// readsPeerHost records a backend whose query includes the client's address.
func (im *emqx) readsPeerHost(n *hocon.Node, query string) {
	if strings.Contains(query, "${peerhost}") {
		im.decidesByAddress("${peerhost} at " + n.At())
	}
}

// namesAddress reports whether a term of acl.conf asks about the address of another machine.
// Rules for loopback addresses allow nothing to the clients of a proxy.
func namesAddress(term any) bool {
	if name, rest := erlang.Tagged(term); (name == "ipaddr" || name == "ipaddrs") && len(rest) == 1 {
		if list, ok := rest[0].(erlang.List); ok && name == "ipaddrs" {
			rest = list
		}
		return slices.ContainsFunc(rest, func(one any) bool {
			text, _ := erlang.Text(one)
			addr, err := netip.ParseAddr(text)
			return err != nil || !addr.IsLoopback()
		})
	}
	switch t := term.(type) {
	case erlang.Tuple:
		return slices.ContainsFunc(t, namesAddress)
	case erlang.List:
		return slices.ContainsFunc(t, namesAddress)
	}
	return false
}

// behindProxies reports the listeners where a proxy would hide client addresses that access depends on.
func (im *emqx) behindProxies() {
	if p := &im.proxies; p.byAddress != "" && len(p.listeners) > 0 {
		im.skipImportant("%s depends on the client's address, but behind a proxy Linnet sees the proxy's at %s. If there is one, name it in the listener's proxy_trusted.",
			p.byAddress, strings.Join(p.listeners, ", "))
	}
}
