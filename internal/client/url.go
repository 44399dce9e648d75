package client

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/linnetmq/linnet/internal/hosts"
)

// Target is a parsed URL: where to connect and how.
type Target struct {
	Scheme   string // mqtt, mqtts, ws, wss, quic or unix
	Address  string // host:port, or the path of the Unix socket
	Path     string // request path for ws and wss; otherwise the URL's path without its slash, a topic for commands
	Username string
	Password string
	HasUser  bool
	HasPass  bool

	// DialQUIC reaches a target with the scheme quic. The caller sets it, so that only programs that
	// speak QUIC link it.
	DialQUIC DialFunc
	// Compress offers permessage-deflate (RFC 7692) to a target with the scheme ws or wss. The caller sets it.
	Compress bool
}

// IsWebSocket reports whether the scheme is ws or wss.
func (t *Target) IsWebSocket() bool { return t.Scheme == "ws" || t.Scheme == "wss" }

// schemes maps the spellings of a scheme to ours, and to its default port.
var schemes = map[string]struct{ name, port string }{
	"mqtt": {"mqtt", "1883"}, "tcp": {"mqtt", "1883"},
	"mqtts": {"mqtts", "8883"}, "tls": {"mqtts", "8883"}, "ssl": {"mqtts", "8883"},
	"ws": {"ws", "80"}, "wss": {"wss", "443"},
	"quic": {"quic", "14567"}, "mqtt-quic": {"quic", "14567"}, // NanoMQ's spelling
}

// ParseURL understands mqtt:// and tcp://, mqtts://, tls:// and ssl://, ws://
// and wss:// with the path /mqtt unless another is given, quic://, and unix:///path.
// Username and password may precede the host.
func ParseURL(raw string) (Target, error) {
	if start, _, _ := strings.Cut(raw, ":"); raw != "" && start != "unix" && schemes[start].name == "" && !strings.Contains(raw, "://") {
		return Target{}, fmt.Errorf("URL %q has no scheme; use mqtt://%s, or the scheme mqtts, ws or wss", redact(raw), redact(raw))
	}
	if err := hosts.CheckPassword(raw); err != nil {
		return Target{}, fmt.Errorf("URL %q: %w", redact(raw), err)
	}
	u, err := url.Parse(raw)
	if err != nil {
		return Target{}, fmt.Errorf("URL %q: %w", redact(raw), withoutURL(err))
	}
	if u.Scheme == "unix" {
		return parseUnix(u, raw)
	}
	scheme, ok := schemes[u.Scheme]
	if !ok || u.Hostname() == "" {
		return Target{}, fmt.Errorf("URL %q is not valid; use mqtt://host:1883, mqtts://host:8883, ws://host:8083/mqtt, wss://host/mqtt, quic://host:14567 or unix:///path/to/socket", redact(raw))
	}
	t := Target{Scheme: scheme.name, Address: net.JoinHostPort(u.Hostname(), scheme.port), Path: u.Path}
	if port := u.Port(); port != "" {
		t.Address = net.JoinHostPort(u.Hostname(), port)
	}
	if !t.webSocket() {
		if strings.HasPrefix(t.Path, "/") && strings.Contains(raw, "#") { // the # is a Topic Filter wildcard
			t.Path += "#" + u.Fragment
		}
		t.Path = strings.TrimPrefix(t.Path, "/")
	} else if t.Path == "" {
		t.Path = "/mqtt"
	}
	if u.RawQuery != "" && t.webSocket() {
		t.Path = u.EscapedPath() + "?" + u.RawQuery
	}
	t.HasUser = u.User != nil
	t.Username = u.User.Username()
	t.Password, t.HasPass = u.User.Password()
	return t, nil
}

func parseUnix(u *url.URL, raw string) (Target, error) {
	path := u.Host + u.Path // unix://relative/path has its first element in Host
	if path == "" {
		path = u.Opaque // unix:path
	}
	if path == "" {
		return Target{}, fmt.Errorf("URL %q is not valid; use unix:///path/to/socket", raw)
	}
	return Target{Scheme: "unix", Address: path}, nil
}

// Secure reports whether the target is reached with TLS.
func (t *Target) Secure() bool { return t.Scheme == "mqtts" || t.Scheme == "wss" || t.Scheme == "quic" }

func (t *Target) webSocket() bool { return t.Scheme == "ws" || t.Scheme == "wss" }

// withoutURL removes the URL from a parse error, since it may contain a password.
func withoutURL(err error) error {
	if _, ok := errors.AsType[url.EscapeError](err); ok { // it quotes what follows the %
		return errors.New("encode % as %25")
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

// redact hides a password in a URL that is about to be shown.
func redact(raw string) string {
	at := strings.LastIndexByte(raw, '@')
	start := strings.Index(raw, "://")
	switch {
	case at < 0 || at < start:
		return raw
	case start < 0:
		return "..." + raw[at:]
	}
	return raw[:start+3] + "..." + raw[at:]
}
