package webhook

import (
	"errors"
	"net/url"
	"strings"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/hosts"
)

// address is a URL template. No message can divert a request to another host, or to another level of the
// path. Errors do not show the URL: part of it may be secret.
type address struct {
	template       *bridge.Template
	receiver       string // scheme and host
	variesInPath   bool   // the path has a placeholder, so it names a destination
	dotSegments    int    // in the template itself; see dotSegments
	parentSegments int    // likewise; see parentSegments
}

func parseAddress(text string) (*address, error) {
	t, err := bridge.ParseTemplate(text, bridge.URL)
	if err != nil {
		return nil, err
	}
	literals, values := t.Values()
	_, afterScheme, _ := strings.Cut(literals[0], "://")
	if len(values) > 0 && !strings.ContainsAny(afterScheme, "/?") { //arch:ok a URL
		return nil, errors.New("the host must not depend on the message; use placeholders only in the path and the query string")
	}
	sample := strings.Join(literals, "x")
	u, err := hosts.ParseHTTP(sample)
	if err != nil {
		return nil, err
	}
	return &address{
		template: t, receiver: u.Scheme + "://" + u.Host, variesInPath: len(values) > 0 && !strings.Contains(literals[0], "?"),
		dotSegments: dotSegments(sample), parentSegments: parentSegments(u),
	}, nil
}

// of returns the URL of a message.
func (a *address) of(m *bridge.Message) (string, error) {
	text := a.template.Text(m)
	if u, err := url.Parse(text); err != nil || dotSegments(text) != a.dotSegments || parentSegments(u) != a.parentSegments {
		return "", errors.New(`a value from the message makes a path segment empty, "." or ".."`)
	}
	return text, nil
}

// dotSegments counts the empty, "." and ".." segments of a URL's path, at which servers go up a level or stay
// where they are (RFC 3986, section 5.2.4). No escaping prevents that.
func dotSegments(address string) (n int) {
	path, _, _ := strings.Cut(address, "?")
	for part := range strings.SplitSeq(path, "/") { //arch:ok the path of a URL
		if part == "" || part == "." || part == ".." {
			n++
		}
	}
	return n
}

// parentSegments counts the ".." segments in the unescaped path. Some servers and proxies unescape first, so that
// "..%2Fadmin" goes up a level, and some treat a backslash as a slash.
func parentSegments(u *url.URL) (n int) {
	for part := range strings.FieldsFuncSeq(u.Path, func(c rune) bool { return c == '/' || c == '\\' }) { //arch:ok the path of a URL
		if part == ".." {
			n++
		}
	}
	return n
}
