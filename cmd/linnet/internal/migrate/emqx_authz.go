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

// emqxAuthz is the result of importing the authorizers. The file and the built-in database share one
// acl_file.
type emqxAuthz struct {
	order []string // the keys of our sources
	parts []string // of the acl_file
	file  string   // EMQX's own, if one part is that

	complete bool // a catch-all rule exists, so no_match does not matter
}

// authorization imports the authorizers in their order. After one that is not imported in full
// everything is denied, since that one might deny it.
// https://docs.emqx.com/en/emqx/v5.8/access-control/authz/authz.html#authorization-chain
func (im *emqx) authorization() {
	var rights emqxAuthz
	n, order := im.root.Get("authorization"), &im.Config.Access.Order
	order.Otherwise = im.noMatch(n)
	sources := n.Get("sources").List()
	if n.Get("sources") == nil {
		sources = []*hocon.Node{nil} // the file acl.conf
	}
	for i, source := range sources {
		if source != nil && !im.enabled(source) {
			continue
		}
		kind := source.Get("type").Text("file")
		if err := im.authorizer(kind, source, &rights); err != nil {
			im.skipImportant("%s: the authorizer %s: %v. What it might deny stays closed: later authorizers and no_match allow nothing.", cmp.Or(source.At(), im.File), kind, err)
			order.Otherwise = "deny"
			for _, left := range sources[i:] {
				left.Take()
			}
			break
		}
	}
	if im.partial && n.Get("no_match") == nil && order.Otherwise == "allow" {
		order.Otherwise = "deny"
		im.note("access.order.otherwise", "EMQX allows, unless emqx.conf has authorization.no_match = deny.")
	}
	if n.Get("no_match") == nil && order.Otherwise == "allow" && im.version == (emqxVersion{}) && !rights.complete {
		im.warn("authorization.no_match is not set. The import assumes EMQX 5, which allows what no rule matches. If this is EMQX 6, set access.order.otherwise to deny.")
	}
	if order.Otherwise == "allow" {
		im.note("access.order.otherwise", "Unlike in EMQX, reading $SYS/brokers/+/clients/# still needs a rule.")
	}
	im.writeRights(&rights)
	order.Rights = rights.order
}

// noMatch returns the decision when no rule matches. Its default changed to deny in EMQX 6.0.
func (im *emqx) noMatch(authorization *hocon.Node) string {
	if im.version.major >= 6 {
		return im.choice(authorization.Get("no_match"), "deny", "allow")
	}
	return im.choice(authorization.Get("no_match"), "allow", "deny")
}

func (im *emqx) authorizer(kind string, n *hocon.Node, to *emqxAuthz) (err error) {
	before := im.Config.Access
	if !n.Get("precondition").Empty() {
		return errors.New("its precondition has no equivalent")
	}
	switch kind {
	case "file", "built_in_database":
		return im.ruleFile(kind, n, to)
	case "postgresql", "mysql":
		err = im.sqlRights(kind, n)
	case "http":
		err = im.httpRights(n)
	case "redis":
		if err := im.redisRights(n); err != nil { // it only allows, so omitting it grants nothing
			im.skipImportant("%s: the authorizer redis is left out: %v.", n.Take().At(), err)
			return nil
		}
	default:
		err = errors.New("it has no equivalent. A service for access.http can ask it")
	}
	if err != nil && !errors.Is(err, errPartialImport) {
		im.Config.Access = before
		return err
	}
	to.order = append(to.order, kind)
	return err
}

// ruleFile adds the rules of acl.conf, or of the built-in database, to the acl_file.
func (im *emqx) ruleFile(kind string, n *hocon.Node, to *emqxAuthz) (err error) {
	if len(to.parts) > 0 && to.order[len(to.order)-1] != "acl_file" {
		return errors.New("the file and the built-in database become one acl_file, so no other source can come between them")
	}
	name, text, path := "the built-in database", n.Get("rules").Text(""), ""
	switch {
	case kind != "file":
		text, err = im.builtInRights()
	case n.Get("rules") != nil:
		name = "rules"
	case im.partial:
		err = errors.New("acl.conf is not in this file: name emqx.conf before it")
	default:
		path = im.aclPath(n)
		var content []byte
		content, err = textfile.Read(path)
		if name, text = path, string(content); err != nil && im.isFromImage(path, "acl.conf") {
			name, text, path, err = "the default acl.conf", imageACL, "", nil
		}
	}
	if err != nil {
		return err
	}
	forms, err := erlang.Consult(name, text)
	if err != nil { // otherwise it could pass for a file of another kind
		return err
	}
	if path != "" && im.version == (emqxVersion{}) && slices.ContainsFunc(forms, namesProfile) {
		im.version = emqxVersion{6, 2} // which introduced it
		im.Config.Access.Order.Otherwise = im.noMatch(im.root.Get("authorization"))
	}
	if adapted := im.adaptACL(forms, to); adapted != "" {
		text, path = adapted, ""
	}
	rules, err := auth.ParseACL(name, []byte(text))
	if err != nil {
		return err
	}
	for _, form := range forms {
		if namesAddress(form.Term) {
			im.decidesByAddress(fmt.Sprintf("the rule at %s:%d", name, form.Line))
		}
	}
	for _, rule := range rules.Stricter() {
		im.skipImportant("%s.", rule)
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
func (im *emqx) aclPath(n *hocon.Node) string {
	path := im.file(n.Get("path").Text("${EMQX_ETC_DIR}/acl.conf"))
	if _, err := os.Stat(path); err != nil && filepath.Base(filepath.Dir(path)) == "authz" {
		return im.onHost(filepath.Join(im.data, "authz", filepath.Base(path)))
	}
	return path
}

// writeRights makes the acl_file. There always is one, since without any rules everything is allowed.
func (im *emqx) writeRights(rights *emqxAuthz) {
	if len(rights.parts) == 0 {
		rights.order = slices.Insert(rights.order, 0, "acl_file")
	}
	super := im.superusers()
	if super == "" && len(rights.parts) == 1 && rights.file != "" {
		im.Config.Access.ACLFile = rights.file
		return
	}
	text := "%% Access rules in the form of EMQX's acl.conf. The first that fits decides.\n\n" + super + strings.Join(rights.parts, "\n")
	im.Config.Access.ACLFile = im.write("emqx-acl.conf", text)
}

// superusers returns ACL rules for the superusers of the built-in database, if no one else can use their
// names.
func (im *emqx) superusers() string {
	names := im.logins.superusers
	if len(names) == 0 {
		return ""
	}
	if im.logins.order[0] != "password_file" || im.Config.KnowsCertificates() {
		im.skipImportant("%d superusers, such as %q, are ordinary users: a client that is admitted in another way could have such a name. Give them rules in the acl_file.", len(names), names[0])
		return ""
	}
	var b strings.Builder
	for _, name := range names {
		fmt.Fprintf(&b, "{allow, {username, %s}, all, all}.\n", erlang.Format(name))
	}
	return "%% Superusers\n" + b.String() + "\n"
}
