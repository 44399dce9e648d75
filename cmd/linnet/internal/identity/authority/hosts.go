package authority

import (
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// LocalHostName returns the host by which others on the network probably reach this machine.
func LocalHostName() string {
	addresses, _ := identity()
	return hosts(addresses, "")[0]
}

// identity returns the addresses and the name of this host, as far as they are known. Clients do not use those of a container.
func identity() (addresses []net.Addr, name string) {
	if !config.InImage() {
		addresses, _ = net.InterfaceAddrs() // see warnWithoutAddresses
		name, _ = os.Hostname()
	}
	return addresses, name
}

// warnWithoutAddresses logs that a listener's certificate lacks the addresses of this host, if they cannot be listed.
func warnWithoutAddresses(log *slog.Logger, l *config.Listener) {
	if _, err := net.InterfaceAddrs(); err != nil && len(l.TLS.Hosts) == 0 && !config.InImage() {
		log.Warn("cannot list this host's addresses for the certificate; set tls.hosts, or allow AF_NETLINK", "listener", l.ID, "err", err)
	}
}

// LocalHostNames returns all the names that a certificate should cover, the chosen one first.
func LocalHostNames(chosen string, others ...string) []string {
	addresses, name := identity()
	all := slices.Concat([]string{chosen}, others, hosts(addresses, name))
	slices.Sort(all[1:])
	return append(all[:1], slices.DeleteFunc(slices.Compact(all[1:]), func(h string) bool { return h == chosen })...)
}

// hosts returns the names and addresses of a host. It omits IPv6 addresses other than ::1, which change too
// often.
func hosts(addresses []net.Addr, name string) (all []string) {
	for _, a := range addresses {
		if network, ok := a.(*net.IPNet); ok && network.IP.To4() != nil && network.IP.IsGlobalUnicast() {
			all = append(all, network.IP.String())
		}
	}
	if name != "" {
		all = append(all, name)
	}
	if name != "" && name != "localhost" && !strings.Contains(name, ".") {
		all = append(all, name+".local") // the multicast DNS name
	}
	return append(all, "localhost", "127.0.0.1", "::1")
}
