package migrate

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/loopback"
)

// importer makes a configuration from another broker's file.
type importer struct {
	*config.Imported
	Config *config.Config
}

func newImporter(broker, file string) *importer {
	c := config.Default()
	c.Imported = &config.Imported{Broker: broker, File: file, Notes: map[string][]string{}}
	return &importer{c.Imported, c}
}

// note says how a key of ours differs from the setting it came from.
func (im *importer) note(path, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if !slices.Contains(im.Notes[path], text) {
		im.Notes[path] = append(im.Notes[path], text)
	}
}

// miss says what was not imported, and why.
func (im *importer) miss(format string, args ...any) {
	im.Lost = append(im.Lost, fmt.Sprintf(format, args...))
}

// warn says what deserves a look.
func (im *importer) warn(format string, args ...any) {
	im.Warnings = append(im.Warnings, fmt.Sprintf(format, args...))
}

// lack says what was not imported although it matters, and why.
func (im *importer) lack(format string, args ...any) {
	im.Missing = append(im.Missing, fmt.Sprintf(format, args...))
}

// shut admits nobody at a listener, since its access restrictions have no equivalent
// here. It also gets a local address, so that opening it to others takes a separate
// decision.
func (im *importer) shut(l *config.Listener, path, name, what string) {
	if im.disable(l, path, "there is no equivalent of "+what) {
		im.lack("listener %s: nobody is admitted, since there is no equivalent of %s.", name, what)
	}
}

// disable is shut without the report. It returns false for a listener that is not for clients.
func (im *importer) disable(l *config.Listener, path, why string) bool {
	if host, port, err := net.SplitHostPort(l.Address); err == nil && l.Protocol != config.Unix && !local(host) {
		l.Address = net.JoinHostPort("127.0.0.1", port)
	}
	if !l.ForClients() {
		return false
	}
	if l.PasswordFile != "" {
		im.note(path+".address", "Its users are in %s.", l.PasswordFile)
	}
	l.Anonymous, l.IgnoreUsers, l.PasswordFile, l.ClientIDs, l.TLS.Identity, l.TLS.IgnoreUsername = config.Nobody, true, "", "", "", false
	im.note(path+".address", "Nobody is admitted here, since %s. To open it, write who may come in and what they may do (access), remove ignore_users, and give it the address that clients use.", why)
	return true
}

// admitsNobody reports whether all listeners for clients are disabled.
func admitsNobody(c *config.Config) bool {
	return !slices.ContainsFunc(c.Listeners, func(l config.Listener) bool {
		return l.ForClients() && (!l.IgnoreUsers || l.TLS.Identity != "" || cmp.Or(l.Anonymous, c.Access.Anonymous) != config.Nobody)
	})
}

// shutAll shuts every listener.
func (im *importer) shutAll(what string) {
	im.Config.Access.Anonymous = config.Nobody
	delete(im.Notes, "access.anonymous")
	for i := range im.Config.Listeners {
		l := &im.Config.Listeners[i]
		im.shut(l, config.Element("listeners", i), l.Address, what)
		l.Anonymous = ""
	}
}

// openAdmin warns about the management API when it takes over the address of another broker's API.
func (im *importer) openAdmin(key string) {
	im.note("admin.address", "The address of %s's %s. Linnet's default is %s, for programs of this machine only.", im.Broker, key, config.DefaultAdmin)
	im.warnOpenAdmin(key)
}

// warnOpenAdmin warns the importing user that other machines can reach the management API.
func (im *importer) warnOpenAdmin(key string) {
	host, _, _ := net.SplitHostPort(im.Config.Admin.Address) // Validate reports a mistake
	if !local(host) {
		im.warn("the management API is at %s, as %s of %s was, where other machines reach it. It asks for a login.", im.Config.Admin.Address, key, im.Broker)
	}
}

// listen adds a listener, and returns it and its path.
func (im *importer) listen(l config.Listener) (added *config.Listener, path string) {
	im.Config.Listeners = append(im.Config.Listeners, l)
	last := len(im.Config.Listeners) - 1
	return &im.Config.Listeners[last], config.Element("listeners", last)
}

// protocolOf is the protocol of a listener with or without WebSocket and TLS.
func protocolOf(web, secure bool) string {
	switch {
	case web && secure:
		return config.WebSockets
	case web:
		return config.WebSocket
	case secure:
		return config.TLS
	}
	return config.TCP
}

// openWebSocket makes a WebSocket listener as permissive as those brokers are.
func (im *importer) openWebSocket(l *config.Listener, path string) {
	l.Path, l.Origins = "*", []string{"*"}
	im.note(path+".path", "%s accepts every path; name the one your clients use, like /mqtt.", im.Broker)
	im.note(path+".origins", "%s lets every web page connect; name the origins of your own pages instead.", im.Broker)
}

// narrowing names a setting that restricts access, and what to use instead.
func narrowing(what, cure string) string { return what + " (use " + cure + ")" }

// local reports whether only this machine reaches an address.
func local(host string) bool {
	return loopback.Host(host) || strings.HasPrefix(host, "/")
}
