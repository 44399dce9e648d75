package ldapauth

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

const (
	domainDN = "DC=example,DC=test"
	correct  = "Correct-pass-1"
)

func dnOf(name string) string { return "CN=" + name + ",CN=Users," + domainDN }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// domain is an Active Directory domain that locks an account after ten incorrect passwords.
type domain interface {
	url() string
	addUser(name, password string)
	resetPassword(name, password string) (endPeriod func()) // the previous password works until some time after endPeriod
	expire(name string)
	addGroup(name, member string) (rename func(string))
}

// domainTest is a test with its own service account and user.
type domainTest struct {
	*testing.T
	domain
	service, user, passwordFile string
}

func newDomainTest(t *testing.T, controller domain, i int) *domainTest {
	d := &domainTest{t, controller, fmt.Sprint("linnet", i), fmt.Sprint("pump", i), filepath.Join(t.TempDir(), "password")}
	d.addUser(d.service, correct)
	d.addUser(d.user, correct)
	d.setServicePassword(correct)
	return d
}

func (d *domainTest) setServicePassword(password string) {
	must(d.T, os.WriteFile(d.passwordFile, []byte(password), 0o600))
}

func (d *domainTest) source(settings string) *directory.Source {
	s, err := open(d, d.url(), fmt.Sprintf(`, bind_dn: %s@example.test, bind_password_file: %q, base_dn: %q, filter: "(sAMAccountName=${username})"%s`,
		d.service, d.passwordFile, domainDN, settings), time.Minute)
	must(d.T, err)
	return s
}

func (d *domainTest) expectLogin(s *directory.Source, name, password, want string) {
	d.Helper()
	if got := login(d, s, name, password); !strings.Contains(got, want) {
		d.Errorf("%s with %s: %s, want %s", name, password, got, want)
	}
}

// guess tries 30 incorrect passwords at once.
func (d *domainTest) guess(s *directory.Source, name, want string) {
	var wg sync.WaitGroup
	for i := range 30 {
		wg.Go(func() { d.expectLogin(s, name, fmt.Sprint("guess", i), want) })
	}
	wg.Wait()
}

// bind logs in without the broker.
func (d *domainTest) bind(name, password string) error {
	c, err := ldap.DialURL(d.url())
	must(d.T, err)
	defer c.Close()
	return c.Bind(dnOf(name), password)
}

func (d *domainTest) serve(s *directory.Source) *mqtttest.Server {
	hook, err := auth.New(auth.Options{Sources: []auth.Source{s}})
	must(d.T, err)
	return mqtttest.NewServer(d.T, hook)
}

func (d *domainTest) connect(server *mqtttest.Server, clientID, password string) *mqtttest.Client {
	return mqtttest.Dial(d.T, server, &packets.Connect{Version: packets.V5, ClientID: clientID, Username: d.user, Password: []byte(password)})
}

// awaitDisconnect refreshes the source until a client is gone.
func (d *domainTest) awaitDisconnect(s *directory.Source, server *mqtttest.Server, clientID string) {
	d.Helper()
	refresh, _ := s.Prepare()
	for began := time.Now(); time.Since(began) < 3*time.Minute; retry.Wait(nil, 50*time.Millisecond) {
		if _, connected := server.Client(clientID); !connected {
			return
		}
		refresh()
	}
	d.Fatal(clientID + " is still connected")
}

var domainTests = map[string]func(*domainTest){
	"guesses for the service account": func(d *domainTest) {
		d.guess(d.source(", lockout_threshold: 1000"), d.service, "incorrect password")
		d.expectLogin(d.source(""), d.service, correct, "roles")
	},
	"mistyped service password": func(d *domainTest) {
		d.setServicePassword("mistyped")
		s := d.source("")
		for range 30 {
			if err := s.Backend().Ping(d.Context()); !strings.Contains(fmt.Sprint(err), "to avoid a lockout") {
				d.Fatal(err)
			}
		}
		d.setServicePassword(correct)
		d.expectLogin(s, d.user, correct, "roles")
	},
	"one mistyped device": func(d *domainTest) {
		s := d.source("")
		for range 30 {
			d.expectLogin(s, d.user, "mistyped", "incorrect password")
		}
		d.expectLogin(s, d.user, correct, "roles")
	},
	"guesses at two brokers": func(d *domainTest) {
		s := d.source("")
		d.expectLogin(s, d.user, correct, "roles")
		d.guess(s, d.user, "incorrect password")
		d.guess(d.source(""), d.user, "too many incorrect passwords")
		d.expectLogin(s, d.user, correct, "roles")
	},
	"count reset elsewhere": func(d *domainTest) {
		s := d.source("")
		d.guess(s, d.user, "incorrect password")
		d.expectLogin(s, d.user, correct, "too many incorrect passwords")
		must(d.T, d.bind(d.user, correct))
		d.expectLogin(s, d.user, correct, "roles")
	},
	"group renamed during a restart": func(d *domainTest) {
		rename, server := d.addGroup("Interns", d.user), mqtttest.NewServer(d.T)
		settings := fmt.Sprintf(", groups: [{dn: %q, roles: [restricted]}]", dnOf("Interns"))
		before, after := d.source(settings), d.source(settings)
		StoreGroupIDs(before, server.Server)
		must(d.T, before.Backend().Ping(d.Context()))
		rename("Visitors")
		StoreGroupIDs(after, server.Server)
		d.expectLogin(after, d.user, correct, "roles [restricted]")
	},
	"locked elsewhere": func(d *domainTest) {
		s := d.source("")
		server := d.serve(s)
		d.connect(server, "device", correct)
		for range 2 * 11 { // the source's first refresh may verify the device's password meanwhile, which resets the count
			d.bind(d.user, "mistyped")
		}
		d.expectLogin(s, d.user, correct, "data 775")
		cl, _ := server.Client("device")
		r := auth.RequestOf(cl)
		r.Password, r.Secret = []byte(correct), auth.NewSecret([]byte(correct))
		rejected, _ := s.Backend().(*backend).Rejects(d.Context(), &r)
		if decision, why, _ := s.Recheck(&r); decision != mqtt.Allow || rejected {
			d.Errorf("the device would be disconnected: %s", why)
		}
	},
	"password reset": func(d *domainTest) {
		s := d.source("")
		server := d.serve(s)
		d.connect(server, "before", correct)
		endPeriod := d.resetPassword(d.user, "Another-pass-2")
		d.awaitDisconnect(s, server, "before")
		current := d.connect(server, "current", "Another-pass-2")
		d.connect(server, "previous", correct)
		endPeriod()
		d.awaitDisconnect(s, server, "previous")
		current.Ping()
		d.expire(d.user)
		d.awaitDisconnect(s, server, "current")
	},
	"renamed group": func(d *domainTest) {
		rename := d.addGroup("Contractors", d.user)
		s := d.source(fmt.Sprintf(", groups: [{dn: %q, roles: [restricted]}, {dn: %q, roles: [other]}]", dnOf("Contractors"), dnOf("Nobody")))
		must(d.T, s.Backend().Ping(d.Context()))
		rename("Externals")
		must(d.T, s.Backend().Ping(d.Context()))
		d.expectLogin(s, d.user, correct, "roles [restricted]")
		if got := MissingGroups(s); !slices.Equal(got, []MissingGroup{{dnOf("Contractors"), dnOf("Externals")}, {DN: dnOf("Nobody")}}) {
			d.Errorf("missing groups: %v", got)
		}
	},
}

func runDomainTests(t *testing.T, controller domain) {
	for i, name := range slices.Sorted(maps.Keys(domainTests)) {
		t.Run(name, func(t *testing.T) {
			d := newDomainTest(t, controller, i)
			domainTests[name](d)
			must(t, d.bind(d.service, correct))
		})
	}
}

func TestActiveDirectory(t *testing.T) {
	t.Parallel()
	runDomainTests(t, startStandIn(t))
}

func TestOpenLDAPLockout(t *testing.T) {
	t.Parallel()
	server := startStandIn(t)
	d := newDomainTest(t, server, 0)
	set := func(name, value string) { server.change(func() { server.entries[dnOf(d.user)][name] = value }) }
	set("userAccountControl", "")
	for _, unlocked := range []string{"", expiredLockout} {
		s := d.source(", lockout_threshold: 5")
		set("pwdAccountLockedTime", "20260101000000Z")
		for range 5 {
			d.expectLogin(s, d.user, correct, "has locked the account")
		}
		set("pwdAccountLockedTime", unlocked)
		d.expectLogin(s, d.user, correct, "roles")
	}

	// An expired lockout does not lift the limit on guesses, but an unlock resets their count.
	s := d.source(", lockout_threshold: 5")
	set("pwdAccountLockedTime", expiredLockout)
	for i := range 5 {
		d.expectLogin(s, d.user, fmt.Sprint("guess", i), "incorrect password")
	}
	set("badPwdCount", "")
	set("pwdAccountLockedTime", "20260101000000Z")
	d.expectLogin(s, d.user, correct, "too many incorrect passwords")
	set("pwdAccountLockedTime", "")
	d.expectLogin(s, d.user, correct, "roles")
}

func TestGroupSearchExceedsLimit(t *testing.T) {
	t.Parallel()
	server, broker := startStandIn(t), mqtttest.NewServer(t)
	d := newDomainTest(t, server, 0)
	rename, settings := d.addGroup("Interns", d.user), fmt.Sprintf(", groups: [{dn: %q, roles: [restricted]}]", dnOf("Interns"))
	before, after := d.source(settings), d.source(settings)
	StoreGroupIDs(before, broker.Server)
	must(t, before.Backend().Ping(t.Context()))
	rename("Visitors")
	must(t, before.Backend().Ping(t.Context()))
	server.change(func() { server.unindexed = "objectGUID" })
	must(t, before.Backend().Ping(t.Context()))
	d.expectLogin(before, d.user, correct, "roles [restricted]")

	StoreGroupIDs(after, broker.Server)
	d.expectLogin(after, d.user, correct, "roles [restricted]") // it has never seen the new DN

	server.change(func() { delete(server.entries, dnOf("Visitors")) })
	must(t, before.Backend().Ping(t.Context()))
	for _, s := range []*directory.Source{before, after} {
		d.expectLogin(s, d.user, correct, "roles []")
		if got := MissingGroups(s); !slices.Equal(got, []MissingGroup{{DN: dnOf("Interns")}}) {
			t.Errorf("missing groups: %v", got)
		}
	}
}

func TestEndedAccounts(t *testing.T) {
	t.Parallel()
	for attribute, want := range map[string]bool{
		"accountExpires: 0": false, "accountExpires: 9223372036854775807": false, "accountExpires: 132000000000000000": true,
		"shadowExpire: -1": false, "shadowExpire: 99999": false, "shadowExpire: 1": true,
		"pwdAccountLockedTime: 20200101000000Z": false, "pwdAccountLockedTime: 000001010000Z": true,
		"krbPrincipalExpiration: 29990101000000Z": false, "pwdEndTime: 202001010000+0100": true, "loginDisabled: TRUE": true,
	} {
		name, value, _ := strings.Cut(attribute, ": ")
		if e := ldap.NewEntry("", map[string][]string{name: {value}}); (isDisabled(e) || isExpired(e, time.Now())) != want {
			t.Errorf("%s: want ended: %t", attribute, want)
		}
	}
}
