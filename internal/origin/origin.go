// Package origin validates web origins for allowlists, in the form that browsers send them. It does not
// decide what an origin may do.
package origin

import (
	"errors"
	"net/url"
	"strings"
)

// Want describes what Valid accepts.
const Want = `a scheme and host such as https://app.example.com (without a wildcard or the scheme's default port), "*" or "null"`

var errInvalidOrigin = errors.New("not a valid browser origin; use " + Want)

// Valid returns an error if text can never match an Origin header. Browsers leave out the scheme's default
// port (RFC 6454, section 6.2).
func Valid(text string) error {
	if text == "*" || text == "null" {
		return nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme == "" || u.Hostname() == "" || u.User != nil || !strings.EqualFold(u.Scheme+"://"+u.Host, text) ||
		strings.Contains(u.Host, "*") || strings.HasSuffix(u.Host, ":") ||
		u.Scheme == "https" && u.Port() == "443" || u.Scheme == "http" && u.Port() == "80" {
		return errInvalidOrigin
	}
	return nil
}
