// Package placeholder defines the placeholders for client attributes in queries and
// requests. They are the same as in EMQX, so that its users can keep their queries.
package placeholder

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/hooks/auth"
)

// Names that also have a special meaning elsewhere.
const (
	Username = "username"
	ClientID = "clientid"
)

// Pattern matches a placeholder and captures its name.
var Pattern = regexp.MustCompile(`\$\{([^}]*)\}`)

// values maps placeholder names to their values.
// https://docs.emqx.com/en/emqx/latest/access-control/authn/authn.html#authentication-placeholders
var values = map[string]func(r *auth.Request) string{
	Username: func(r *auth.Request) string { return r.Username },
	ClientID: func(r *auth.Request) string { return r.ClientID },
	"peerhost": func(r *auth.Request) string {
		if !r.Remote.IsValid() {
			return ""
		}
		return r.Remote.Addr().String()
	},
	"peerport": func(r *auth.Request) string {
		if !r.Remote.IsValid() {
			return ""
		}
		return strconv.Itoa(int(r.Remote.Port()))
	},
	"listener":         func(r *auth.Request) string { return r.Listener },
	"cert_common_name": commonName,
	"cert_subject":     subject,
}

// Known lists all names, for error messages.
const Known = "${username}, ${clientid}, ${peerhost}, ${peerport}, ${listener}, ${cert_common_name} or ${cert_subject}"

// Is reports whether a name stands for a client attribute.
func Is(name string) bool { return values[name] != nil }

// Value returns a placeholder's value, or "" if the client has none.
func Value(name string, r *auth.Request) string { return values[name](r) }

// absent explains, for the other EMQX placeholders, what applies here instead.
var absent = map[string]string{
	"password":     "the broker compares passwords, not the database",
	"topic":        "permissions are read for all topics at once, so remove the condition",
	"action":       "permissions are read for all actions at once, so remove the condition",
	"qos":          "permissions do not depend on it",
	"retain":       "permissions do not depend on it",
	"zone":         "Linnet has no zones",
	"client_attrs": "clients have no attributes",
	"cert_pem":     "the certificate itself is not available",
	"mountpoint":   "use ${listener}, which determines the mount point",
	"proto_name":   "it is the same for all clients",
}

// Unknown returns the error for an unknown name; known lists the valid ones.
func Unknown(name, known string) error {
	first, _, _ := strings.Cut(name, ".")
	return fmt.Errorf("${%s} is not supported: %s; use %s", name, cmp.Or(absent[first], "unknown placeholder"), known)
}
