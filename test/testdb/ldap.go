package testdb

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// The administrator of the LDAP server.
const (
	LDAPAdmin    = "cn=admin,dc=example,dc=com"
	LDAPPassword = "admin-password"
)

// slapdConfig lets a bind with an empty password succeed, and defines three attributes, as Active Directory does.
const slapdConfig = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
attributetype (1.2.840.113556.1.4.8 NAME 'userAccountControl' SYNTAX 1.3.6.1.4.1.1466.115.121.1.27)
attributetype (1.2.840.113556.1.4.96 NAME 'pwdLastSet' SYNTAX 1.3.6.1.4.1.1466.115.121.1.27)
attributetype (1.2.840.113556.1.4.221 NAME 'sAMAccountName' SUP name)
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload memberof
allow bind_anon_dn
TLSCertificateFile tls.pem
TLSCertificateKeyFile tls.key
database mdb
directory .
dbnosync
suffix dc=example,dc=com
rootdn ` + LDAPAdmin + `
rootpw ` + LDAPPassword + `
index objectClass,uid,member eq
overlay memberof
`

// LDAP starts OpenLDAP for one test, with ou=people and ou=groups under dc=example,dc=com. Its Run takes LDIF.
// URL supports StartTLS, and Address is for ldaps.
func LDAP(t testing.TB) *Server {
	t.Helper()
	need.Program(t, "ldapadd")
	url := "ldap://" + testport.Address(t)
	s := &Server{Name: "ldap", program: "slapd", url: func() string { return url }, tables: []string{
		"dn: dc=example,dc=com\nobjectClass: domain\n\n" +
			"dn: ou=people,dc=example,dc=com\nobjectClass: organizationalUnit\n\n" +
			"dn: ou=groups,dc=example,dc=com\nobjectClass: organizationalUnit\n",
	}}
	s.prepare = func() error {
		path := filepath.Join(s.dir, "slapd.conf")
		if err := os.WriteFile(path, []byte(slapdConfig), 0o600); err != nil {
			return err
		}
		return chownForServer(path)
	}
	s.args = func() []string {
		return []string{find("slapd"), "-d", "0", "-f", "slapd.conf", "-h", url + " ldaps://" + s.Address()}
	}
	s.run = func(ldif string) error {
		cmd := exec.CommandContext(t.Context(), "ldapadd", "-x", "-H", url, "-D", LDAPAdmin, "-w", LDAPPassword) //nolint:gosec // the test's own server
		cmd.Stdin = strings.NewReader(ldif)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	t.Cleanup(s.End)
	s.Use(t)
	return s
}

// LDAPUserDN returns the DN of a user. Special characters in the name must be escaped.
func LDAPUserDN(name string) string { return "uid=" + name + ",ou=people,dc=example,dc=com" }

// LDAPUser returns the LDIF that adds a user. Attributes have the form "name: value".
func LDAPUser(name, password string, attributes ...string) string {
	return fmt.Sprintf("dn: %s\nobjectClass: account\nobjectClass: extensibleObject\nuserPassword: %s\n%s\n\n", LDAPUserDN(name), password, strings.Join(attributes, "\n"))
}

// LDAPGroup returns the LDIF that adds a group of users.
func LDAPGroup(name string, users ...string) string {
	lines := []string{"dn: cn=" + name + ",ou=groups,dc=example,dc=com", "objectClass: groupOfNames"}
	for _, user := range users {
		lines = append(lines, "member: "+LDAPUserDN(user))
	}
	return strings.Join(lines, "\n") + "\n\n"
}
