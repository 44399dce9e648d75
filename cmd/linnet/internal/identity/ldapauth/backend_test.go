package ldapauth

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/testdb"
	"github.com/linnetmq/linnet/test/testport"
)

const (
	people  = `, base_dn: "ou=people,dc=example,dc=com"`
	account = `, bind_dn: "` + testdb.LDAPAdmin + `", bind_password: ` + testdb.LDAPPassword
	groups  = `, groups: [{dn: "CN=B, OU=groups, DC=example, DC=com", roles: [b]}, {dn: "cn=a,ou=groups,dc=example,dc=com", roles: [a1, a2]}]`
)

func open(t testing.TB, url, settings string, timeout time.Duration) (*directory.Source, error) {
	cfg, err := config.Parse("linnet.yaml", fmt.Appendf(nil, "access: {user_database: true, ldap: {url: %q%s}}", url, settings))
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		return nil, err
	}
	s, err := New(&cfg.Access.LDAP, url, directory.Options{Name: "ldap", Timeout: timeout})
	if err == nil {
		t.Cleanup(func() { s.Stop() })
	}
	return s, err
}

// login returns the roles of an accepted user, "unknown", or the reason for the refusal.
func login(t testing.TB, s *directory.Source, username, password string) string {
	r := &auth.Request{Username: username, Password: []byte(password), Secret: auth.NewSecret([]byte(password))}
	switch d, rule, err := s.Authenticate(t.Context(), r); {
	case err != nil:
		return "error: " + err.Error()
	case d == mqtt.Allow:
		return fmt.Sprint("roles ", s.Roles(r))
	case d == mqtt.Deny:
		return rule
	}
	return "unknown"
}

func TestLogin(t *testing.T) {
	t.Parallel()
	server := testdb.LDAP(t)
	const odd, oddInDN = `a*(ü),b+\${dn}`, `a*(ü)\,b\+\\${dn}`
	if err := server.Run(testdb.LDAPUser("ann", "pw", "mail: ann@EXAMPLE.com", "cn: twin") + testdb.LDAPUser("bob", "pw", "cn: twin") +
		testdb.LDAPUser(oddInDN, "pw", "cn: twin") + testdb.LDAPUser("off", "pw", "userAccountControl: 514") +
		testdb.LDAPGroup("a", "ann", oddInDN) + testdb.LDAPGroup("b", "ann")); err != nil {
		t.Fatal(err)
	}
	type attempt struct{ username, password, want string }
	common := []attempt{
		{"ann", "pw", "roles [b a1 a2]"},
		{"ann", "wrong", "incorrect password"},
		{"ann", strings.Repeat("x", 65535), "incorrect password"},
		{"ann", "", "the password is empty"},
		{"bob", "pw", "roles []"},
		{odd, "pw", "roles [a1 a2]"},
		{"off", "pw", "disabled"},
		{"ANN", "pw", "including case"},
		{"ann ", "pw", "including case"},
		{"an*", "pw", "unknown"},
		{"ann)(uid=ann", "pw", "unknown"},
		{"ann,ou=people", "pw", "unknown"},
		{strings.Repeat("(", 65535), "pw", "unknown"},
	}
	fails := func(want string) []attempt { return []attempt{{"ann", "pw", want}} }
	plain, ldaps, ca := server.URL(), "ldaps://"+server.Address(), ", ca_file: "+server.Certificate()
	for _, tt := range []struct {
		name, url, settings string
		attempts            []attempt
	}{
		{"anonymous search", plain, people, common},
		{"ldaps", ldaps, people + account + ca, common},
		{"StartTLS", plain, people + account + ca + ", start_tls: true", common},
		{"group search", plain, people + `, group_base_dn: "ou=groups,dc=example,dc=com"`, common},
		{"username in the DN", plain, `, base_dn: "uid=${username},ou=people,dc=example,dc=com", filter: "objectClass=account"`, common},
		{"spaces in the filter", plain, people + `, filter: "(& (objectClass=account)\n (uid=${username}) )"`, common},
		{"first server down", strings.Replace(plain, "//", "//"+testport.Address(t)+",", 1), people, common},
		{"suffix", plain, people + `, filter: "(mail=${username}@example.com)"`, []attempt{common[0], {"Ann", "pw", "including case"}}},
		{"ambiguous name", plain, people + `, filter: "(cn=${username})"`, []attempt{{"twin", "pw", "more than one entry"}}},
		{"untrusted ldaps", ldaps, people, fails("error: TLS handshake")},
		{"untrusted StartTLS", plain, people + ", start_tls: true", fails("error: StartTLS")},
		{"wrong service password", plain, people + account + "x", fails("error: the server rejected the service account")},
		{"wrong base", plain, `, base_dn: "dc=other"`, fails(`error: "dc=other" does not exist`)},
		{"wrong group base", plain, people + `, group_base_dn: "dc=other"`, fails(`error: "dc=other" does not exist`)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, err := open(t, tt.url, tt.settings+groups, time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			for _, a := range tt.attempts {
				if got := login(t, s, a.username, a.password); !strings.Contains(got, a.want) {
					t.Errorf("%.40q with %.10q: %s, want %s", a.username, a.password, got, a.want)
				}
			}
		})
	}
}

func TestUnresponsiveServer(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0") // it never accepts
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for _, tt := range [][2]string{{"ldap://", ""}, {"ldaps://", ""}, {"ldap://", ", start_tls: true"}} {
		s, err := open(t, tt[0]+ln.Addr().String(), people+tt[1], 50*time.Millisecond)
		if err != nil {
			t.Fatal(err)
		}
		if got := login(t, s, "ann", "pw"); !strings.HasPrefix(got, "error: ") || s.Stats().Err == nil {
			t.Errorf("%v: %s, want an outage", tt, got)
		}
	}
}

func TestInvalidSettings(t *testing.T) {
	t.Parallel()
	const url = "ldap://ldap.invalid"
	for _, tt := range []struct{ url, settings, want string }{
		{"ldap.invalid:389", people, "url must have the form"},
		{url + "/dc=example", people, "only hosts"},
		{"ldaps://ldap.invalid", people + ", start_tls: true", "already uses TLS"},
		{url, people + ", ca_file: ca.pem", "does not use TLS"},
		{url, "", "base_dn must be a distinguished name"},
		{url, people + ", bind_dn: cn=a", "set both"},
		{url, people + `, filter: "(uid=%s)"`, "must compare an attribute"},
		{url, people + `, filter: "(uid=${username}*)"`, "must compare an attribute"},
		{url, people + `, filter: "(uid=${clientid})"`, "${clientid} is not supported"},
		{url, people + `, filter: "(&(uid=${username})"`, "parentheses"},
		{url, people + `, groups: [{dn: staff, roles: [a]}]`, "groups[0].dn must be"},
		{url, people + `, group_base_dn: dc=a, group_filter: "(cn=*)"`, "every user into every group"},
	} {
		if _, err := open(t, tt.url, tt.settings, 0); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s%s: %v, want %s", tt.url, tt.settings, err, tt.want)
		}
	}
}

func BenchmarkLogin(b *testing.B) {
	const users = 1000
	server := testdb.LDAP(b)
	var ldif strings.Builder
	for i := range users {
		ldif.WriteString(testdb.LDAPUser(fmt.Sprint(i), "pw"))
	}
	if err := server.Run(ldif.String()); err != nil {
		b.Fatal(err)
	}
	s, err := open(b, "ldaps://"+server.Address(), people+account+groups+", ca_file: "+server.Certificate(), time.Minute)
	if err != nil {
		b.Fatal(err)
	}
	var next atomic.Int64
	b.SetParallelism(8)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if got := login(b, s, fmt.Sprint(next.Add(1)%users), "pw"); got != "roles []" {
				b.Error(got)
			}
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "logins/s")
}
