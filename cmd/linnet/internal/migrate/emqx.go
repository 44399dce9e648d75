package migrate

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate/hocon"
	"github.com/linnetmq/linnet/internal/erlang"
)

// emqx imports the setup of EMQX 5. Defaults and meanings are those of version 5.8.
// https://docs.emqx.com/en/emqx/v5.8/configuration/configuration.html
type emqx struct {
	*importer
	variables map[string]string // the environment
	dir       string            // where the files go that the import makes; "": they are not written

	root      *hocon.Node
	etc, data string         // EMQX's directories
	container *emqxContainer // nil unless a Compose file or variables alone describe EMQX
	version   emqxVersion
	partial   bool                      // there is no emqx.conf, which may say more
	tables    map[string][]erlang.Tuple // of an export

	logins   emqxLogins
	proxies  emqxProxies
	zones    []string             // that listeners use
	closed   []string             // sentences that say why all listeners are disabled
	used     map[*hocon.Node]bool // the connectors, actions and sources that were imported
	mistakes []error
}

// importEMQX returns the equivalent of the files that describe an EMQX node, and of the environment.
func importEMQX(files []emqxFile, environ []string, dir string) (*config.Config, error) {
	x := &emqx{
		importer: newImporter(EMQX, "the environment"), dir: dir,
		variables: map[string]string{}, tables: map[string][]erlang.Tuple{}, used: map[*hocon.Node]bool{},
	}
	if len(files) > 0 {
		x.File = files[0].name
	}
	x.Files = map[string][]byte{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		x.variables[name] = value
	}
	if err := x.read(files); err != nil {
		return nil, err
	}
	if x.root.Get("listener") != nil || x.root.Get("allow_anonymous") != nil {
		return nil, errEMQX4(x.File)
	}
	for _, step := range []func(){x.authentication, x.extensions, x.bans, x.listeners, x.authorization, x.behindProxies, x.limits, x.clients, x.rules, x.ignoredVariables, x.unread} {
		step()
	}
	if err := errors.Join(x.mistakes...); err != nil {
		return nil, err
	}
	if len(x.Config.Listeners) == 0 {
		return nil, errors.New(strings.Join(append([]string{x.File + " has no listener that can be imported."}, x.Missing...), "\n"))
	}
	if dir == "" && len(x.Files) > 0 {
		x.lack("files that are written only with --dir: %s.", strings.Join(slices.Sorted(maps.Keys(x.Files)), ", "))
	}
	return x.finish()
}

// emqx4 finds settings that only version 4 has.
var emqx4 = regexp.MustCompile(`(?m)^\s*(allow_anonymous\s*=|listener\.\w+\.)`)

func errEMQX4(name string) error {
	return fmt.Errorf("%s is for EMQX 4, and the import reads only the settings of EMQX 5 and 6. Run linnet setup for a new configuration: "+
		"databases.md shows how to keep users that are in MySQL, PostgreSQL or Redis", name)
}

// setting says where a setting was given, and names it, like "emqx.conf:3: mqtt.upgrade_qos". A variable is its own name.
func setting(n *hocon.Node) string {
	if variable := "EMQX_" + strings.Join(n.Path(), "__"); strings.EqualFold(variable, n.At()) {
		return n.At()
	}
	return n.At() + ": " + strings.Join(n.Path(), ".")
}

// disableAll notes a reason for which no listener may admit clients, with what to do about it.
func (x *emqx) disableAll(why, remedy string) {
	if text := why + ". All listeners are disabled. " + remedy + "."; !slices.Contains(x.closed, text) {
		x.closed = append(x.closed, text)
		x.lack("%s", text)
	}
}

// wrong notes a value with which EMQX would not start.
func (x *emqx) wrong(n *hocon.Node, format string, args ...any) {
	x.mistakes = append(x.mistakes, fmt.Errorf("%s: %s", n.At(), fmt.Sprintf(format, args...)))
}

// choice reads one of some words, of which the first is the default.
func (x *emqx) choice(n *hocon.Node, words ...string) string {
	if n == nil {
		return words[0]
	}
	if !slices.Contains(words, n.Text("")) {
		x.wrong(n, "%q is not allowed: use %s", n.Text(""), config.Either(words))
	}
	return n.Text("")
}

// yes reads a boolean.
func (x *emqx) yes(n *hocon.Node, def bool) bool {
	if n == nil {
		return def
	}
	return x.choice(n, "true", "false") == "true"
}

// enabled reports whether a part is given and not switched off. The settings of one that is off do not matter.
func (x *emqx) enabled(n *hocon.Node) bool {
	on := n != nil && x.yes(n.Get("enable"), true) && x.yes(n.Get("enabled"), true)
	if !on {
		n.Take()
	}
	return on
}

// emqxGaps are features without an equivalent, and what to do about them.
var emqxGaps = []struct{ path, advice string }{
	{"schema_validation.validations", "Messages are not validated. A rule can republish the valid ones"},
	{"message_transformation.transformations", "Messages are not transformed. A rule can republish them changed"},
	{"schema_registry", "Linnet reads Protobuf schemas from files: see payloads.md"},
	{"cluster.links", "Connect to the other clusters with bridges: see bridge-mqtt.md"},
}

// extensions names what runs beside the broker. Plugins and hooks may refuse any client.
func (x *emqx) extensions() {
	for _, path := range []string{"exhook.servers", "plugins.states"} {
		for _, n := range x.root.Get(path).List() {
			if x.enabled(n) {
				x.disableAll(setting(n.Take())+" is not imported, and might refuse clients", "Replace it with access.http, or with a hook in Go")
			}
		}
	}
	for _, gap := range emqxGaps {
		if n := x.root.Get(gap.path); n.Unread() != nil {
			x.lack("%s is not imported. %s.", setting(n.Take()), gap.advice)
		}
	}
	for _, n := range []*hocon.Node{x.root.Get("multi_tenancy.allow_only_managed_namespaces"), x.root.Get("multi_tenancy.post_auth_tns_expression")} {
		if !n.Empty() && n.Text("") != "false" {
			x.disableAll(setting(n)+" is not imported, since Linnet has no namespaces", "Give each tenant its topics in an acl_file")
		}
	}
	for _, path := range []string{"psk_authentication", "file_transfer"} {
		if n := x.root.Get(path).Take(); x.yes(n.Get("enable"), false) {
			x.lack("%s is not imported, since Linnet has no such feature.", setting(n))
		}
	}
	for name, n := range x.root.Get("gateway").Fields() {
		if name != "coap" && x.enabled(n) {
			x.lack("%s: the gateway for %s is not imported, since Linnet does not speak that protocol.", n.Take().At(), name)
		}
	}
}

var notPlain = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

// plainName makes a name for a file, a bridge or a rule.
func plainName(name string) string {
	name = notPlain.ReplaceAllString(name, "-")
	return name[:min(len(name), 56)]
}
