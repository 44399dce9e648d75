package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/erlang"
	"github.com/linnetmq/linnet/internal/textfile"
)

// emqxAuthz is the result of importing the authorizers. The file and the built-in database share one
// acl_file.
type emqxAuthz struct {
	order []string // the configuration keys of our backends, in order
	parts []string // the sections of the generated acl_file
	file  string   // the path of EMQX's acl.conf, if it can be used unchanged

	hasCatchAll bool // a catch-all rule exists, so no_match does not matter
}

// authorization imports the authorizers in their order. If one cannot be fully imported, everything that
// reaches it is denied, since it might have denied the request.
// https://docs.emqx.com/en/emqx/v5.8/access-control/authz/authz.html#authorization-chain
func (im *emqxImporter) authorization() {
	var authz emqxAuthz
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
		if err := im.authorizer(kind, source, &authz); err != nil {
			im.skipImportant("%s: %s authorizer: %v. Because it might deny requests, later authorizers and no_match do not allow anything.", cmp.Or(source.At(), im.File), kind, err)
			order.Otherwise = "deny"
			for _, left := range sources[i:] {
				left.Take()
			}
			break
		}
	}
	if im.partial && n.Get("no_match") == nil && order.Otherwise == "allow" {
		order.Otherwise = "deny"
		im.note("access.order.otherwise", "EMQX allows unmatched requests unless emqx.conf sets authorization.no_match = deny.")
	}
	if n.Get("no_match") == nil && order.Otherwise == "allow" && im.version == (emqxVersion{}) && !authz.hasCatchAll {
		im.warn("authorization.no_match is not set. The import assumes EMQX 5, which allows requests that no ACL rule matches. For EMQX 6, set access.order.otherwise to deny.")
	}
	if order.Otherwise == "allow" {
		im.warnAt("access.order.otherwise", "Unlike in EMQX, subscribing to $SYS/brokers/+/clients/# still requires an ACL rule.")
	}
	im.writeACL(&authz)
	order.Rights = authz.order
}

// noMatch returns the decision when no rule matches. Its default changed to deny in EMQX 6.0.
func (im *emqxImporter) noMatch(authorization *hocon.Node) string {
	if im.version.major >= 6 {
		return im.choice(authorization.Get("no_match"), "deny", "allow")
	}
	return im.choice(authorization.Get("no_match"), "allow", "deny")
}

func (im *emqxImporter) authorizer(kind string, n *hocon.Node, to *emqxAuthz) (err error) {
	before := im.Config.Access
	if !n.Get("precondition").Empty() {
		return errors.New("its precondition has no equivalent")
	}
	switch kind {
	case "file", "built_in_database":
		return im.ruleFile(kind, n, to)
	case "postgresql", "mysql":
		err = im.sqlAuthorizer(kind, n)
	case "ldap":
		err = im.ldapAuthorizer(n)
	case "http":
		err = im.httpAuthorizer(n)
	case "redis":
		if err := im.redisAuthorizer(n); err != nil { // it only allows, so omitting it grants nothing
			im.skipImportant("%s: the redis authorizer is not imported: %v.", n.Take().At(), err)
			return nil
		}
	default:
		err = errors.New("it has no equivalent. You can put an HTTP service in front of it and use access.http")
	}
	if err != nil && !errors.Is(err, errPartialImport) {
		im.Config.Access = before
		return err
	}
	to.order = append(to.order, kind)
	return err
}

// ruleFile adds the rules of acl.conf, or of the built-in database, to the acl_file.
func (im *emqxImporter) ruleFile(kind string, n *hocon.Node, to *emqxAuthz) (err error) {
	if len(to.parts) > 0 && to.order[len(to.order)-1] != "acl_file" {
		return errors.New("the file and the built-in database are merged into one acl_file, so no other authorizer can be placed between them")
	}
	name, text, path := "the built-in database", n.Get("rules").Text(""), ""
	switch {
	case kind != "file":
		text, err = im.builtInACL()
	case n.Get("rules") != nil:
		name = "rules"
	case im.partial:
		err = errors.New("this file does not include acl.conf; pass emqx.conf before it")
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
	if err != nil { // otherwise it could be mistaken for another ACL format
		return err
	}
	if path != "" && im.version == (emqxVersion{}) && slices.ContainsFunc(forms, mentionsProfile) {
		im.version = emqxVersion{6, 2} // the version that introduced security profiles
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
		if matchesOnAddress(form.Term) {
			im.recordAddressUse(fmt.Sprintf("the ACL rule at %s:%d", name, form.Line))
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

// aclPath returns the path of acl.conf. A file saved by the dashboard is found even if the data directory has
// moved.
func (im *emqxImporter) aclPath(n *hocon.Node) string {
	path := im.file(n.Get("path").Text("${EMQX_ETC_DIR}/acl.conf"))
	if _, err := os.Stat(path); err != nil && filepath.Base(filepath.Dir(path)) == "authz" {
		return im.onHost(filepath.Join(im.data, "authz", filepath.Base(path)))
	}
	return path
}

// writeACL sets up the acl_file. There is always one, since without any rules everything would be allowed.
func (im *emqxImporter) writeACL(authz *emqxAuthz) {
	if len(authz.parts) == 0 {
		authz.order = slices.Insert(authz.order, 0, "acl_file")
	}
	super := im.superusers()
	if super == "" && len(authz.parts) == 1 && authz.file != "" {
		im.Config.Access.ACLFile = authz.file
		return
	}
	text := "%% ACL rules in the format of EMQX's acl.conf. The first matching rule applies.\n\n" + super + strings.Join(authz.parts, "\n")
	im.Config.Access.ACLFile = im.write("emqx-acl.conf", text)
}

// superusers returns ACL rules for the superusers of the built-in database, if no one else can use their
// names.
func (im *emqxImporter) superusers() string {
	names := im.authn.superusers
	if len(names) == 0 {
		return ""
	}
	if im.authn.order[0] != "password_file" || len(im.authn.own) > 0 && len(im.authn.order) > 1 || im.Config.HasCertificateUsers() {
		im.skipImportant("%d superusers, such as %q, are imported as ordinary users, because a client that authenticates in another way could use the same "+
			"name. Add ACL rules for them to the acl_file.", len(names), names[0])
		return ""
	}
	return superuserRules(names)
}

func superuserRules(names []string) string {
	var b strings.Builder
	for _, name := range names {
		fmt.Fprintf(&b, "{allow, {username, %s}, all, all}.\n", erlang.Format(name))
	}
	return "%% Superusers\n" + b.String() + "\n"
}
