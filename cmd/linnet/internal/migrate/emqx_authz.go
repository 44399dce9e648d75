package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate/hocon"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/erlang"
	"github.com/linnetmq/linnet/internal/textfile"
)

// emqxRights is what the authorizers have become. The file and the built-in database
// share one acl_file.
type emqxRights struct {
	order []string // the keys of our sources
	parts []string // of the acl_file
	file  string   // EMQX's own, if one part is that

	complete bool // a rule decides about everything, so that no_match does not matter
}

// authorization imports the authorizers in their order. After one that is not imported in full
// everything is denied, since that one might deny it.
// https://docs.emqx.com/en/emqx/v5.8/access-control/authz/authz.html#authorization-chain
func (x *emqx) authorization() {
	var rights emqxRights
	n, order := x.root.Get("authorization"), &x.Config.Access.Order
	order.Otherwise = x.noMatch(n)
	sources := n.Get("sources").List()
	if n.Get("sources") == nil {
		sources = []*hocon.Node{nil} // the file acl.conf
	}
	for i, source := range sources {
		if source != nil && !x.enabled(source) {
			continue
		}
		kind := source.Get("type").Text("file")
		if err := x.authorizer(kind, source, &rights); err != nil {
			x.lack("%s: the authorizer %s: %v. What it might deny stays closed: later authorizers and no_match allow nothing.", cmp.Or(source.At(), x.File), kind, err)
			order.Otherwise = "deny"
			for _, left := range sources[i:] {
				left.Take()
			}
			break
		}
	}
	if x.partial && n.Get("no_match") == nil && order.Otherwise == "allow" {
		order.Otherwise = "deny"
		x.note("access.order.otherwise", "EMQX allows, unless emqx.conf has authorization.no_match = deny.")
	}
	if n.Get("no_match") == nil && order.Otherwise == "allow" && x.version == (emqxVersion{}) && !rights.complete {
		x.warn("authorization.no_match is not set. The import assumes EMQX 5, which allows what no rule matches. If this is EMQX 6, set access.order.otherwise to deny.")
	}
	if order.Otherwise == "allow" {
		x.note("access.order.otherwise", "Unlike in EMQX, reading $SYS/brokers/+/clients/# still needs a rule.")
	}
	x.writeRights(&rights)
	order.Rights = rights.order
}

// noMatch returns the decision when no rule matches. Its default changed to deny in EMQX 6.0.
func (x *emqx) noMatch(authorization *hocon.Node) string {
	if x.version.major >= 6 {
		return x.choice(authorization.Get("no_match"), "deny", "allow")
	}
	return x.choice(authorization.Get("no_match"), "allow", "deny")
}

func (x *emqx) authorizer(kind string, n *hocon.Node, to *emqxRights) (err error) {
	before := x.Config.Access
	if !n.Get("precondition").Empty() {
		return errors.New("its precondition has no equivalent")
	}
	switch kind {
	case "file", "built_in_database":
		return x.ruleFile(kind, n, to)
	case "postgresql", "mysql":
		err = x.sqlRights(kind, n)
	case "http":
		err = x.httpRights(n)
	case "redis":
		if err := x.redisRights(n); err != nil { // it only allows, so that nothing opens without it
			x.lack("%s: the authorizer redis is left out: %v.", n.Take().At(), err)
			return nil
		}
	default:
		err = errors.New("it has no equivalent. A service for access.http can ask it")
	}
	if err != nil && !errors.Is(err, errPartly) {
		x.Config.Access = before
		return err
	}
	to.order = append(to.order, kind)
	return err
}

// ruleFile adds the rules of acl.conf, or of the built-in database, to the acl_file.
func (x *emqx) ruleFile(kind string, n *hocon.Node, to *emqxRights) (err error) {
	if len(to.parts) > 0 && to.order[len(to.order)-1] != "acl_file" {
		return errors.New("the file and the built-in database become one acl_file, so no other source can come between them")
	}
	name, text, path := "the built-in database", n.Get("rules").Text(""), ""
	switch {
	case kind != "file":
		text, err = x.builtInRights()
	case n.Get("rules") != nil:
		name = "rules"
	case x.partial:
		err = errors.New("acl.conf is not in this file: name emqx.conf before it")
	default:
		path = x.aclPath(n)
		var content []byte
		content, err = textfile.Read(path)
		if name, text = path, string(content); err != nil && x.isFromImage(path, "acl.conf") {
			name, text, path, err = "the default acl.conf", imageACL, "", nil
		}
	}
	if err != nil {
		return err
	}
	forms, err := erlang.Consult(name, text)
	if err != nil { // else it could pass for a file of another kind
		return err
	}
	if path != "" && x.version == (emqxVersion{}) && slices.ContainsFunc(forms, namesProfile) {
		x.version = emqxVersion{6, 2} // which introduced it
		x.Config.Access.Order.Otherwise = x.noMatch(x.root.Get("authorization"))
	}
	if adapted := x.adaptACL(forms, to); adapted != "" {
		text, path = adapted, ""
	}
	rules, err := auth.ParseACL(name, []byte(text))
	if err != nil {
		return err
	}
	for _, form := range forms {
		if namesAddress(form.Term) {
			x.decidesByAddress(fmt.Sprintf("the rule at %s:%d", name, form.Line))
		}
	}
	for _, rule := range rules.Stricter() {
		x.lack("%s.", rule)
	}
	if len(to.parts) == 0 {
		to.order = append(to.order, "acl_file")
	}
	to.parts, to.file = append(to.parts, "%% From "+strings.Map(printableRune, name)+"\n"+text), path
	return nil
}

func printableRune(r rune) rune { return max(r, ' ') }

// aclPath is where acl.conf is. What the dashboard has saved is found in a data directory
// that has moved, too.
func (x *emqx) aclPath(n *hocon.Node) string {
	path := x.file(n.Get("path").Text("${EMQX_ETC_DIR}/acl.conf"))
	if _, err := os.Stat(path); err != nil && filepath.Base(filepath.Dir(path)) == "authz" {
		return x.onHost(filepath.Join(x.data, "authz", filepath.Base(path)))
	}
	return path
}

// writeRights makes the acl_file. There always is one, since without any rules everything is allowed.
func (x *emqx) writeRights(rights *emqxRights) {
	if len(rights.parts) == 0 {
		rights.order = slices.Insert(rights.order, 0, "acl_file")
	}
	super := x.superusers()
	if super == "" && len(rights.parts) == 1 && rights.file != "" {
		x.Config.Access.ACLFile = rights.file
		return
	}
	text := "%% Access rules in the form of EMQX's acl.conf. The first that fits decides.\n\n" + super + strings.Join(rights.parts, "\n")
	x.Config.Access.ACLFile = x.write("emqx-acl.conf", text)
}

// superusers returns rules for those of the built-in database, if nobody else can have their names.
func (x *emqx) superusers() string {
	names := x.logins.superusers
	if len(names) == 0 {
		return ""
	}
	if x.logins.order[0] != "password_file" || x.Config.KnowsCertificates() {
		x.lack("%d superusers, such as %q, are ordinary users: a client that is admitted in another way could have such a name. Give them rules in the acl_file.", len(names), names[0])
		return ""
	}
	var b strings.Builder
	for _, name := range names {
		fmt.Fprintf(&b, "{allow, {username, %s}, all, all}.\n", erlang.Format(name))
	}
	return "%% Superusers\n" + b.String() + "\n"
}
