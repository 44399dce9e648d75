package migrate

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
	"github.com/linnetmq/linnet/internal/erlang"
)

// emqxImporter imports the setup of EMQX 5. Defaults and meanings are those of version 5.8.
// https://docs.emqx.com/en/emqx/v5.8/configuration/configuration.html
type emqxImporter struct {
	*importer
	variables map[string]string // the environment
	dir       string            // the directory for generated files; "" if they are not written

	root      *hocon.Node
	etc, data string         // EMQX's directories
	container *emqxContainer // nil unless a Compose file or variables alone describe EMQX
	version   emqxVersion
	partial   bool                      // there is no emqx.conf, so settings may be missing
	tables    map[string][]erlang.Tuple // the Mnesia tables of an export

	authn          emqxAuthn
	proxies        emqxProxies
	zones          []string             // the zones that listeners use
	disableReasons []string             // the reasons why all listeners are disabled
	used           map[*hocon.Node]bool // the connectors, actions and sources that were imported
	errs           []error
}

// readEMQX reads the files that describe an EMQX node, and the environment.
func readEMQX(files []emqxFile, environ []string, dir string) (*emqxImporter, error) {
	im := &emqxImporter{
		importer: newImporter(EMQX, "the environment"), dir: dir,
		variables: map[string]string{}, tables: map[string][]erlang.Tuple{}, used: map[*hocon.Node]bool{},
	}
	if len(files) > 0 {
		im.File = files[0].name
	}
	im.Files = map[string][]byte{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		im.variables[name] = value
	}
	if err := im.read(files); err != nil {
		return nil, err
	}
	if leftover := im.emqx4Keys(); len(leftover) > 0 && !im.isEMQX5() {
		return nil, errEMQX4(describeSetting(leftover[0]))
	}
	return im, nil
}

// emqx4Keys returns the top-level settings of version 4. Later versions ignore them, with a warning.
func (im *emqxImporter) emqx4Keys() []*hocon.Node {
	return slices.DeleteFunc([]*hocon.Node{im.root.Get("allow_anonymous"), im.root.Get("listener")}, func(n *hocon.Node) bool { return n == nil })
}

// isEMQX5 reports whether there is a section that version 4 did not have.
func (im *emqxImporter) isEMQX5() bool {
	return slices.ContainsFunc([]string{"listeners", "authentication", "authorization", "dashboard.listeners"}, func(key string) bool { return im.root.Get(key) != nil })
}

// reportEMQX4Keys names what was left over from version 4.
func (im *emqxImporter) reportEMQX4Keys() {
	for _, n := range im.emqx4Keys() {
		if n.Take().Text("") == "false" && !im.authn.any {
			im.reportOpenBroker(describeSetting(n))
		} else {
			im.warn("%s is an EMQX 4 setting. Later versions ignore it, and so does the import.", describeSetting(n))
		}
	}
}

func (im *emqxImporter) reportOpenBroker(setting string) {
	im.skipImportant("%s has no effect in EMQX 5 and later, which allow all clients unless an authenticator is configured. To require passwords, add a "+
		"password_file under access.", setting)
}

// importEMQX returns the equivalent of the files that describe an EMQX node, and of the environment.
func importEMQX(files []emqxFile, environ []string, dir string) (*config.Config, error) {
	im, err := readEMQX(files, environ, dir)
	if err != nil {
		return nil, err
	}
	for _, step := range []func(){
		im.authentication, im.extensions, im.bans, im.listeners, im.authorization, im.reportProxies, im.limits, im.clients, im.rules,
		im.reportIgnoredVariables, im.reportEMQX4Keys, im.reportUnread,
	} {
		step()
	}
	if err := errors.Join(im.errs...); err != nil {
		return nil, err
	}
	if len(im.Config.Listeners) == 0 {
		return nil, errors.New(strings.Join(append([]string{im.File + " has no listener that can be imported."}, im.Missing...), "\n"))
	}
	if dir == "" && len(im.Files) > 0 {
		im.skipImportant("these files are written only with --dir: %s.", strings.Join(slices.Sorted(maps.Keys(im.Files)), ", "))
	}
	return im.finish()
}

// emqx4Setting finds settings that only version 4 has.
var emqx4Setting = regexp.MustCompile(`(?m)^\s*(allow_anonymous\s*=|listener\.\w+\.)`)

func errEMQX4(name string) error {
	return fmt.Errorf("%s is for EMQX 4, but only EMQX 5 and 6 can be imported. Run linnet setup to create a new configuration; docs/guides/databases.md explains "+
		"how to keep using users stored in MySQL, PostgreSQL or Redis", name)
}

// describeSetting returns a setting's position and name, like "emqx.conf:3: mqtt.upgrade_qos". For an
// environment variable it returns just the name.
func describeSetting(n *hocon.Node) string {
	if variable := "EMQX_" + strings.Join(n.Path(), "__"); strings.EqualFold(variable, n.At()) {
		return n.At()
	}
	return n.At() + ": " + strings.Join(n.Path(), ".")
}

// disableAll records a reason why no listener may accept clients, and its remedy.
func (im *emqxImporter) disableAll(why, remedy string) {
	if text := why + ". All listeners are disabled. " + remedy + "."; !slices.Contains(im.disableReasons, text) {
		im.disableReasons = append(im.disableReasons, text)
		im.skipImportant("%s", text)
	}
}

// fail records an error for a value that EMQX would reject at startup.
func (im *emqxImporter) fail(n *hocon.Node, format string, args ...any) {
	im.errs = append(im.errs, fmt.Errorf("%s: %s", n.At(), fmt.Sprintf(format, args...)))
}

// choice reads a value that must be one of the given words. The first is the default.
func (im *emqxImporter) choice(n *hocon.Node, words ...string) string {
	if n == nil {
		return words[0]
	}
	if !slices.Contains(words, n.Text("")) {
		im.fail(n, "%q is not valid; use %s", n.Text(""), config.Either(words))
	}
	return n.Text("")
}

// boolean reads a boolean.
func (im *emqxImporter) boolean(n *hocon.Node, def bool) bool {
	if n == nil {
		return def
	}
	return im.choice(n, "true", "false") == "true"
}

// enabled reports whether a section exists and is not disabled. It marks the settings of a disabled section
// as read.
func (im *emqxImporter) enabled(n *hocon.Node) bool {
	on := n != nil && im.boolean(n.Get("enable"), true) && im.boolean(n.Get("enabled"), true)
	if !on {
		n.Take()
	}
	return on
}

// emqxUnsupported lists features without an equivalent, and what to do about them.
var emqxUnsupported = []struct{ path, advice string }{
	{"schema_validation.validations", "Messages are not validated. A rule can republish the valid ones"},
	{"message_transformation.transformations", "Messages are not transformed. A rule can republish them in modified form"},
	{"schema_registry", "Linnet reads Protobuf schemas from files: see docs/reference/templates.md"},
	{"cluster.links", "Connect to the other clusters with bridges: see bridge-mqtt.md"},
}

// extensions reports plugins and external hooks, which may reject any client.
func (im *emqxImporter) extensions() {
	for _, path := range []string{"exhook.servers", "plugins.states"} {
		for _, n := range im.root.Get(path).List() {
			if im.enabled(n) {
				im.disableAll(describeSetting(n.Take())+" is not imported, and it might be used to refuse clients", "Replace it with access.http or a Go hook")
			}
		}
	}
	for _, gap := range emqxUnsupported {
		if n := im.root.Get(gap.path); n.Unread() != nil {
			im.skipImportant("%s is not imported. %s.", describeSetting(n.Take()), gap.advice)
		}
	}
	for _, n := range []*hocon.Node{im.root.Get("multi_tenancy.allow_only_managed_namespaces"), im.root.Get("multi_tenancy.post_auth_tns_expression")} {
		if !n.Empty() && n.Text("") != "false" {
			im.disableAll(describeSetting(n)+" is not imported, because Linnet does not support namespaces", "Use an acl_file to restrict each tenant to its own topics")
		}
	}
	for _, path := range []string{"psk_authentication", "file_transfer"} {
		if n := im.root.Get(path).Take(); im.boolean(n.Get("enable"), false) {
			im.skipImportant("%s is not imported, because Linnet does not support this feature.", describeSetting(n))
		}
	}
	for name, n := range im.root.Get("gateway").Fields() {
		if name != "coap" && im.enabled(n) {
			im.skipImportant("%s: the %s gateway is not imported, because Linnet does not support that protocol.", n.Take().At(), name)
		}
	}
}

var invalidNameChars = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

// sanitizeName converts a name to one that is valid for a file, a bridge or a rule.
func sanitizeName(name string) string {
	name = invalidNameChars.ReplaceAllString(name, "-")
	return name[:min(len(name), 56)]
}
