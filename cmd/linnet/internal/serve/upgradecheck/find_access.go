package upgradecheck

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/topictemplate"
)

func hasNamePlaceholder(text string) bool { return topictemplate.ToPercent(text) != text }

// denyLine matches a deny rule in Linnet's format. Those of Mosquitto and EMQX start with other words.
var denyLine = regexp.MustCompile(`(?im)^[ \t]*deny[ \t].*`)

func aclFilesWithPlaceholders(_ context.Context, in *Installation) (affected []string, err error) {
	c := in.Config
	files := collect(c.Listeners, func(l *config.Listener) []string { return when(l.ACLFile != "", l.ACLFile) })
	files = append(files, when(c.Access.ACLFile != "", c.Access.ACLFile)...)
	slices.Sort(files)
	for _, file := range slices.Compact(files) {
		text, readErr := textfile.Read(file)
		err = cmp.Or(err, readErr)
		if slices.ContainsFunc(denyLine.FindAllString(string(text), -1), hasNamePlaceholder) {
			affected = append(affected, file)
		}
	}
	return affected, err
}

func changedDatabaseRules(ctx context.Context, in *Installation) (affected []string, err error) {
	if !in.Config.Access.UserDatabase {
		return nil, nil
	}
	changed := func(r userdb.Rule) bool {
		expands := r.Match != userdb.Literal && r.Match != userdb.Mosquitto && hasNamePlaceholder(r.Topic)
		throughLDAP := r.Action == userdb.Unsubscribe && in.Config.Access.LDAP.URL.Given()
		return strings.HasPrefix(r.Topic, "$share") || !r.Allow && (expands || throughLDAP)
	}
	type owner struct {
		Name, Username string
		Rules          []userdb.Rule
	}
	for _, kind := range []string{"role", "user"} {
		found, err := collectPages(ctx, in, "/user-database/"+kind+"s", func(o *owner) []string {
			return when(slices.ContainsFunc(o.Rules, changed), kind+" "+strconv.Quote(cmp.Or(o.Name, o.Username)))
		})
		if affected = append(affected, found...); err != nil {
			return affected, err
		}
	}
	return affected, nil
}

func rewritesWithNames(c *config.Config) []string {
	return collect(c.EMQX.Rewrites, func(r *config.Rewrite) []string { return when(hasNamePlaceholder(r.To), r.To) })
}

func dynamicSecurityImport(c *config.Config) []string {
	file := c.Access.DynamicSecurity.Import
	return when(file != "", file)
}

// anyCAs reports whether a CA in the first file and one in the second satisfy a condition.
func anyCAs(first, second string, match func(a, b *x509.Certificate) bool) (bool, error) {
	as, errA := pemfile.AuthoritiesIn(first)
	bs, errB := pemfile.AuthoritiesIn(second)
	return slices.ContainsFunc(as, func(a *x509.Certificate) bool {
		return slices.ContainsFunc(bs, func(b *x509.Certificate) bool { return match(a, b) })
	}), cmp.Or(errA, errB)
}

func namesakeCAs(_ context.Context, in *Installation) (affected []string, err error) {
	affected = collect(in.Config.Listeners, func(l *config.Listener) []string {
		if l.TLS.CRLFile == "" {
			return nil
		}
		found, readErr := anyCAs(l.TLS.CAFile, l.TLS.CAFile, func(a, b *x509.Certificate) bool {
			return bytes.Equal(a.RawSubject, b.RawSubject) && !bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
		})
		err = cmp.Or(err, readErr)
		return when(found, "listener "+l.ID)
	})
	return affected, err
}

func revocationLists(c *config.Config) []string {
	return collect(c.Listeners, func(l *config.Listener) []string { return when(l.TLS.CRLFile != "", "listener "+l.ID) })
}

func jwksRedirect(_ context.Context, in *Installation) ([]string, error) {
	if strings.HasPrefix(in.Config.Access.JWT.JWKS, "https:") {
		return nil, errors.New("the check does not contact the identity provider")
	}
	return nil, nil
}

func ldap(c *config.Config) []string { return when(c.Access.LDAP.URL.Given(), "access.ldap") }

// keycloakGroupNames recognizes Keycloak by its issuer, which has the form https://HOST/realms/NAME.
func keycloakGroupNames(c *config.Config) []string {
	if !strings.Contains(c.Admin.OIDC.Issuer, "/realms/") {
		return nil
	}
	return collect(slices.Concat(c.Admin.OIDC.Grants[:]...), func(group *string) []string {
		return when(!strings.HasPrefix(*group, "/"), *group)
	})
}
