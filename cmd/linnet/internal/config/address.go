package config

import (
	"net/url"
	"strings"

	"github.com/linnetmq/linnet/internal/hosts"
)

// Address holds a URL that passes check. Anything in it that may be a credential is written to
// files, but shown nowhere else.
func Address(p *string, def, want string, check func(string) error) *Scalar {
	s := Checked(p, def, want, check)
	read := s.read
	s.read = func(text string) error {
		if err := hosts.CheckPassword(text); err != nil {
			return err
		}
		return read(text)
	}
	s.secret, s.reveal = true, s.write
	s.write = func() string { return redactURL(*p) }
	return s
}

// minSecretSegment is the length from which a path segment is treated as a secret, as in the webhook URLs of
// Slack, Discord and many others.
const minSecretSegment = 20

// redactURL returns a URL without its user, password, query values and secret path segments.
func redactURL(address string) string {
	u, err := url.Parse(address)
	if err != nil || hosts.CheckPassword(address) != nil {
		return hiddenText
	}
	login := u.User != nil
	u.User, u.Fragment, u.RawFragment = nil, "", ""
	path := strings.Split(u.EscapedPath(), "/") //arch:ok the path of a URL
	for i := range path {
		if len(path[i]) >= minSecretSegment {
			path[i] = hiddenText
		}
	}
	u.RawPath = strings.Join(path, "/")
	u.Path, _ = url.PathUnescape(u.RawPath) // it was escaped
	if u.RawQuery != "" {
		query := strings.Split(u.RawQuery, "&")
		for i := range query {
			name, _, named := strings.Cut(query[i], "=")
			if query[i] = hiddenText; named {
				query[i] = name + "=" + hiddenText
			}
		}
		u.RawQuery = strings.Join(query, "&")
	}
	if login {
		return strings.Replace(u.String(), "://", "://"+hiddenText+"@", 1)
	}
	return u.String()
}
