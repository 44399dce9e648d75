// Package hosts handles external services, which may run on several hosts: it reads their URLs,
// and finds a host that answers. It speaks no protocol.
package hosts

import (
	"errors"
	"net"
	"net/url"
	"strings"
)

// ErrPassword is returned for a URL in which part of the password would be parsed as the host or the path,
// and so leak into logs and DNS queries.
var ErrPassword = errors.New("found @ after the host; in a password, encode @ as %40, / as %2F, ? as %3F, # as %23 and % as %25")

// ErrSyntax is the error for a URL that cannot be read. It gives no details, which might
// reveal the password.
var ErrSyntax = errors.New("invalid syntax")

// Parse reads a URL like scheme://user:password@a:1,b/path. It returns the URL with only its
// first host, and all addresses, adding port to those without one; no addresses if the URL
// has no host.
func Parse(text, port string) (*url.URL, []string, error) {
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok {
		return nil, nil, ErrSyntax
	}
	authority, tail := cutAuthority(rest)
	if scheme != "unix" && strings.Contains(authority, ":") && hasStrayAt(tail) {
		return nil, nil, ErrPassword
	}
	at := strings.LastIndex(authority, "@") + 1
	var first *url.URL
	var addresses []string
	for host := range strings.SplitSeq(authority[at:], ",") {
		u, err := url.Parse(scheme + "://" + authority[:at] + host + tail)
		if err != nil {
			return nil, nil, ErrSyntax
		}
		if first == nil {
			first = u
		}
		switch {
		case u.Port() != "":
			addresses = append(addresses, u.Host)
		case host != "":
			addresses = append(addresses, net.JoinHostPort(u.Hostname(), port))
		}
	}
	return first, addresses, nil
}

// CheckPassword returns ErrPassword if an unescaped /, ? or # seems to truncate a URL's password. It is for
// HTTP and MQTT, where a path may contain an @, so it fails only if what precedes the path is not a plausible
// host. A password that starts with digits and a slash is mistaken for a port.
func CheckPassword(text string) error {
	_, rest, _ := strings.Cut(text, "://")
	authority, tail := cutAuthority(rest)
	if !strings.Contains(authority, ":") || !strings.Contains(tail, "@") {
		return nil
	}
	u, err := url.Parse("//" + authority)
	if err != nil || strings.HasSuffix(authority, ":") {
		return ErrPassword
	}
	if !strings.ContainsAny(u.Host, ".:") && u.Host != "localhost" && hasStrayAt(tail) { // user:p@ss/word@host
		return ErrPassword
	}
	return nil
}

// ParseHTTP reads an http or https URL. Its errors quote no part of it.
func ParseHTTP(text string) (*url.URL, error) {
	if err := CheckPassword(text); err != nil {
		return nil, err
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("expected an http or https URL")
	}
	return u, nil
}

// cutAuthority splits what follows :// at the end of the host (RFC 3986, section 3.2).
func cutAuthority(rest string) (authority, tail string) {
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		return rest[:end], rest[end:]
	}
	return rest, ""
}

// hasStrayAt reports whether what follows the host has an @ anywhere but in the value of a
// setting.
func hasStrayAt(tail string) bool {
	path, query, _ := strings.Cut(tail, "?")
	for setting := range strings.SplitSeq(query, "&") {
		if name, _, _ := strings.Cut(setting, "="); strings.Contains(name, "@") {
			return true
		}
	}
	return strings.Contains(path, "@")
}
