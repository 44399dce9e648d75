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

// importer creates a configuration from another broker's file.
type importer struct {
	*config.Imported
	Config *config.Config

	installation config.Installation // zero unless the broker runs with the file
}

func newImporter(broker, file string) *importer {
	c := config.Default()
	c.Imported = &config.Imported{Broker: broker, File: file, Notes: map[string][]string{}}
	return &importer{Imported: c.Imported, Config: c}
}

// note records how one of our options differs from the setting it came from. It appears only in a converted file, so a
// difference in who is served needs warnAt.
func (im *importer) note(path, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if !slices.Contains(im.Notes[path], text) {
		im.Notes[path] = append(im.Notes[path], text)
	}
}

// skipMinor records a minor setting that was not imported, and why.
func (im *importer) skipMinor(format string, args ...any) {
	im.Lost = append(im.Lost, fmt.Sprintf(format, args...))
}

// warn records something that the user should review.
func (im *importer) warn(format string, args ...any) {
	im.Warnings = append(im.Warnings, fmt.Sprintf(format, args...))
}

// warnAt records that one of our options serves other clients, or grants other permissions, than the setting it came from.
func (im *importer) warnAt(path, format string, args ...any) {
	text := path + ": " + fmt.Sprintf(format, args...)
	if !slices.Contains(im.Warnings, text) {
		im.Warnings = append(im.Warnings, text)
	}
}

// skipImportant records an important setting that was not imported, and why.
func (im *importer) skipImportant(format string, args ...any) {
	im.Missing = append(im.Missing, fmt.Sprintf(format, args...))
}

// closeListener makes a listener reject all clients, because its access restrictions have no equivalent here.
// It also gets a loopback address, so that exposing it is a separate decision.
func (im *importer) closeListener(l *config.Listener, path, name, what string) {
	if im.disable(l, path, "Linnet has no equivalent of "+what) {
		im.skipImportant("listener %s: all clients are refused, because Linnet has no equivalent of %s.", name, what)
	}
}

// disable is like closeListener, but does not report it. It returns false for a listener that is not for
// clients.
func (im *importer) disable(l *config.Listener, path, why string) bool {
	if host, port, err := net.SplitHostPort(l.Address); err == nil && l.Protocol != config.Unix && !isLocalHost(host) {
		l.Address = net.JoinHostPort("127.0.0.1", port)
	}
	if !l.ForClients() {
		return false
	}
	if l.PasswordFile != "" {
		im.note(path+".address", "The password file for this listener is %s.", l.PasswordFile)
	}
	l.Anonymous, l.IgnoreUsers, l.PasswordFile, l.ClientIDs, l.TLS.Identity, l.TLS.IgnoreUsername = config.Nobody, true, "", "", "", false
	l.UsernameAsID, l.Backends, l.AddressFamily = false, nil, ""
	im.note(path+".address", "This listener refuses all clients, because %s. To enable it, configure authentication and authorization (access), remove "+
		"ignore_users, and set the address that clients connect to.", why)
	return true
}

// allListenersDisabled reports whether all listeners for clients are disabled.
func allListenersDisabled(c *config.Config) bool {
	return !slices.ContainsFunc(c.Listeners, func(l config.Listener) bool {
		return l.ForClients() && (!l.IgnoreUsers || l.TLS.Identity != "" || cmp.Or(l.Anonymous, c.Access.Anonymous) != config.Nobody)
	})
}

// closeAllListeners calls closeListener for every listener.
func (im *importer) closeAllListeners(what string) {
	im.Config.Access.Anonymous = config.Nobody
	delete(im.Notes, "access.anonymous")
	for i := range im.Config.Listeners {
		l := &im.Config.Listeners[i]
		im.closeListener(l, config.Element("listeners", i), l.Address, what)
		l.Anonymous = ""
	}
}

// openAdmin warns about the management API when it inherits the address of another broker's API.
func (im *importer) openAdmin(key string) {
	im.note("admin.address", "The address of %s's %s. Linnet's default is %s, which is reachable from localhost only.", im.Broker, key, config.DefaultAdmin)
	im.warnOpenAdmin(key)
}

// warnOpenAdmin warns the user if the management API is reachable from other hosts.
func (im *importer) warnOpenAdmin(key string) {
	host, _, _ := net.SplitHostPort(im.Config.Admin.Address) // Validate reports an error
	if !isLocalHost(host) {
		im.warn("the management API listens on %s, the address of %s in %s, and is reachable from other hosts. It requires a login.", im.Config.Admin.Address, key, im.Broker)
	}
}

// addListener adds a listener, and returns it and its path.
func (im *importer) addListener(l config.Listener) (added *config.Listener, path string) {
	im.Config.Listeners = append(im.Config.Listeners, l)
	last := len(im.Config.Listeners) - 1
	return &im.Config.Listeners[last], config.Element("listeners", last)
}

// protocolOf returns the protocol of a listener with or without WebSocket and TLS.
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

// openWebSocket makes a WebSocket listener accept any path and origin, as the imported broker does.
func (im *importer) openWebSocket(l *config.Listener, path string) {
	l.Path, l.Origins = "*", []string{"*"}
	im.note(path+".path", "%s accepts any path. Consider setting the path that your clients use, such as /mqtt.", im.Broker)
	im.note(path+".origins", "%s allows WebSocket connections from any origin. Consider listing only the origins of your own web pages.", im.Broker)
}

// restriction names a setting that restricts access, and what to use instead.
func restriction(what, remedy string) string { return what + " (use " + remedy + ")" }

// isLocalHost reports whether a host is a loopback address or the path of a Unix socket.
func isLocalHost(host string) bool {
	return loopback.Host(host) || strings.HasPrefix(host, "/")
}
