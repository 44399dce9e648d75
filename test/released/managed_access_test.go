package released

import (
	"crypto/sha256"
	"fmt"
	"net/http"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func password(username string) string { return "password of " + username }

// cheapHash returns a hash of a user's password that is fast to verify. One user of each backend has the
// default hash instead.
func cheapHash(username string) string {
	return fmt.Sprintf("$salted$sha256$behind$$%x", sha256.Sum256([]byte(password(username))))
}

// login returns the CONNECT of a user's durable session.
func login(username, clientID string) *packets.Connect {
	pk := durable(clientID, false)
	pk.UsernameFlag, pk.Username = true, username
	pk.PasswordFlag, pk.Password = true, []byte(password(username))
	return pk
}

// transient returns the CONNECT of a session that ends with its connection.
func transient(username, clientID string) *packets.Connect {
	pk := login(username, clientID)
	pk.CleanStart, pk.Properties.SessionExpiryInterval = true, 0
	return pk
}

func (s *server) wantConnack(pk *packets.Connect, want packets.Code) {
	s.t.Helper()
	c := s.tryConnect(pk)
	if c.Connack.Code != want {
		s.t.Errorf("CONNECT of %s as %q: %v, want %v", pk.ClientID, pk.Username, c.Connack.Code, want)
	}
	if !c.Connack.Code.Failed() {
		c.Disconnect(0)
	}
}

// subscribeOffline leaves a new session with one subscription.
func (s *server) subscribeOffline(pk *packets.Connect, filter string) {
	s.t.Helper()
	c := s.connect(pk, false)
	if code := c.Subscribe(filter, 1); code.Failed() {
		s.t.Fatalf("subscribe to %s as %s: %v", filter, pk.Username, code)
	}
	c.Disconnect(0)
}

func message(topic, payload string) packets.Publish {
	return packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1}
}

func (m *managed) addUser(name, fields string) {
	m.t.Helper()
	m.call("admin", "POST /user-database/users", fmt.Sprintf(`{"username":%q,"password_hash":%q,%s}`, name, cheapHash(name), fields))
}

// fillUsers adds users without a tenant. They are operators if tenants are enabled.
func (m *managed) fillUsers() {
	m.t.Helper()
	const removed = `{"name":"removed","rules":[{"allow":true,"action":"all","topic":"removed"}]}`
	for _, role := range []string{
		removed,
		`{"name":"everything","rules":[{"allow":true,"action":"all","topic":"#"}]}`,
		`{"name":"nothing","rules":[{"allow":false,"action":"all","topic":"#"}]}`,
		`{"name":"common","rules":[{"allow":true,"action":"all","topic":"common/%u"}]}`,
		`{"name":"exact","deny_wildcards":true,"rules":[{"allow":true,"action":"subscribe","topic":"news/#"}]}`,
		`{"name":"device","rules":[
			{"allow":true,"action":"publish","topic":"sensors/%u/#"},
			{"allow":true,"action":"subscribe","topic":"commands/%c/#"},
			{"allow":false,"action":"publish","topic":"sensors/%u/locked","priority":5},
			{"allow":true,"action":"publish","topic":"whole/%u/x%c","match":"mosquitto"},
			{"allow":true,"action":"subscribe","topic":"literal/+","match":"literal"},
			{"allow":true,"action":"publish","topic":"special","client_id":"special"}]}`,
		`{"name":"worker","rules":[
			{"allow":true,"action":"subscribe_only","topic":"$share/workers/jobs/#","match":"mosquitto"},
			{"allow":true,"action":"receive","topic":"jobs/#","match":"mosquitto"}]}`,
	} {
		m.call("admin", "POST /user-database/roles", role)
	}
	m.call("admin", "POST /user-database/groups", `{"name":"workers","roles":[{"name":"worker"}]}`)
	m.call("admin", "POST /user-database/groups", `{"name":"everyone","roles":[{"name":"common"}]}`)
	m.call("admin", "PUT /user-database/settings", `{"common_group":"everyone","defaults":{"publish":false,"subscribe":false,"receive":false,"unsubscribe":true}}`)
	for name, fields := range map[string]string{
		"root":     `"roles":[{"name":"everything"}]`,
		"sensor":   `"roles":[{"name":"device"},{"name":"removed"}],"rules":[{"allow":false,"action":"publish","topic":"sensors/sensor/own"}]`,
		"worker":   `"groups":[{"name":"workers"}],"display_name":"Worker","description":"Runs jobs"`,
		"viewer":   `"roles":[{"name":"everything"}],"read_only":true`,
		"ranked":   `"roles":[{"name":"everything"},{"name":"nothing","priority":1}]`,
		"exact":    `"roles":[{"name":"exact"}]`,
		"bound":    `"client_id":"bound"`,
		"disabled": `"disabled":true`,
		"expired":  `"expires":"2020-01-01T00:00:00Z"`,
		"deleted":  `"roles":[{"name":"everything"}]`,
		"banned":   `"roles":[{"name":"everything"}]`,
	} {
		m.addUser(name, fmt.Sprintf(`"operator":%t,%s`, m.tenants, fields))
	}
	m.call("admin", "POST /user-database/users", fmt.Sprintf(`{"username":"hashed","password":%q,"operator":%t}`, password("hashed"), m.tenants))
	m.call("admin", "POST /users", fmt.Sprintf(`{"username":"file-reader","password":%q,"read_only":true}`, password("file-reader")))
	m.call("admin", "DELETE /user-database/users/deleted", "")
	m.call("admin", "DELETE /user-database/roles/removed", "")
	m.call("admin", "POST /user-database/roles", removed) // the same name, but without holders

	m.subscribeOffline(login("sensor", "pump"), "commands/pump/#")
	m.subscribeOffline(login("worker", "worker"), "$share/workers/jobs/#")
	m.subscribeOffline(login("file-user", "file"), "common/file-user")
	root := m.connect(transient("root", "root"), false)
	for _, topic := range []string{"commands/pump/1", "jobs/1", "common/file-user"} {
		root.Publish(topic, "queued", 1, false)
	}
	root.Disconnect(0)
}

// checkLogins checks who can connect, and that sessions still belong to their users.
func (m *managed) checkLogins() {
	m.t.Helper()
	m.wantConnack(transient("hashed", "probe"), 0)
	m.wantConnack(transient("bound", "bound"), 0)
	for _, name := range []string{"bound", "disabled", "expired", "deleted"} {
		m.wantConnack(transient(name, "probe"), packets.ErrBadUsernameOrPassword)
	}
	for _, name := range []string{"exact", "file-user"} {
		pk := transient(name, "probe")
		pk.Password = []byte("wrong")
		m.wantConnack(pk, packets.ErrBadUsernameOrPassword)
	}
	m.wantConnack(login("root", "pump"), packets.ErrNotAuthorized)
	want(m.t, m.connect(login("sensor", "pump"), true), []packets.Publish{message("commands/pump/1", "queued")})
	want(m.t, m.connect(login("worker", "worker"), true), []packets.Publish{message("jobs/1", "queued")})
	want(m.t, m.connect(login("file-user", "file"), true), []packets.Publish{message("common/file-user", "queued")})
}

// allowed maps topics or filters to whether the ACL allows them.
type allowed map[string]bool

func (s *server) wantACL(username, clientID string, publish, subscribe allowed) {
	s.t.Helper()
	c := s.connect(transient(username, clientID), false)
	compare := func(action, topic string, code packets.Code, allow bool) {
		if allow && code.Failed() || !allow && code != packets.ErrNotAuthorized {
			s.t.Errorf("%s to %s as %s: %v, want allowed: %t", action, topic, username, code, allow)
		}
	}
	for topic, allow := range publish {
		c.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: c.PacketID()})
		compare("publish", topic, mqtttest.Expect[*packets.Puback](c).Code, allow)
	}
	for filter, allow := range subscribe {
		compare("subscribe", filter, c.Subscribe(filter, 1), allow)
	}
	c.Disconnect(0)
}

func (m *managed) checkACL() {
	m.t.Helper()
	m.wantACL("sensor", "s1", allowed{
		"sensors/sensor/1": true, "sensors/other/1": false, "sensors/sensor/locked": false, "sensors/sensor/own": false,
		"whole/sensor/x%c": true, "whole/sensor/xs1": false, "common/sensor": true, "special": false, "removed": false,
	}, allowed{
		"commands/s1/#": true, "commands/s2/#": false, "$share/any/commands/s1/#": true, "sensors/sensor/1": false,
		"literal/+": true, "literal/1": false,
	})
	m.wantACL("sensor", "special", allowed{"special": true}, nil)
	m.wantACL("worker", "w1", allowed{"jobs/1": false}, allowed{"$share/workers/jobs/#": true, "$share/others/jobs/#": false, "jobs/#": false})
	m.wantACL("viewer", "viewer", allowed{"news/1": false}, allowed{"news/#": true})
	m.wantACL("ranked", "ranked", allowed{"news/1": false}, nil)
	m.wantACL("exact", "exact", nil, allowed{"news/1": true, "news/#": false})
	m.wantACL("file-user", "f1", allowed{"common/file-user": true, "common/sensor": false}, nil)
	m.wantACL("file-reader", "f2", allowed{"common/file-reader": false}, allowed{"common/file-reader": true})
}

// checkUserChanges checks that the stored objects can be found through the indexes, and changed.
func (m *managed) checkUserChanges() {
	m.t.Helper()
	m.wantFields("admin", "/user-database/users?group=workers", `"display_name":"Worker"`, `"description":"Runs jobs"`)
	m.wantFields("admin", "/user-database/users?role=device", `"username":"sensor"`)
	for _, name := range []string{"disabled", "expired"} {
		m.call("admin", "PUT /user-database/users/"+name, fmt.Sprintf(`{"username":%q,"operator":%t}`, name, m.tenants))
		m.wantConnack(transient(name, name), 0)
	}
	m.call("admin", "DELETE /user-database/roles/nothing", "")
	m.wantACL("ranked", "ranked", allowed{"news/1": true}, nil)
}

func (m *managed) fillBans() {
	m.t.Helper()
	for _, ban := range []string{`{"username":"banned"}`, `{"client_id":"stolen","reason":"lost device"}`, `{"network":"127.0.0.0/8","client_id":"near"}`, `{"network":"192.0.2.0/24","client_id":"far"}`} {
		m.call("admin", "POST /bans", ban)
	}
}

func (m *managed) checkBans() {
	m.t.Helper()
	m.wantConnack(transient("banned", "banned"), packets.ErrBanned)
	m.wantConnack(transient("root", "stolen"), packets.ErrBanned)
	m.wantConnack(transient("root", "near"), packets.ErrBanned)
	m.wantConnack(transient("root", "far"), 0)
	m.wantFields("admin", "/bans", `"reason":"lost device"`, `"network":"192.0.2.0/24"`)
	m.call("admin", "DELETE /bans?username=banned", "")
	m.wantConnack(transient("banned", "banned"), 0)
}

func (m *managed) fillKeys() {
	m.t.Helper()
	m.createKey("full", `"scopes":["admin"]`)
	m.createKey("limited", `"scopes":["inspect","publish"]`)
	m.call("admin", "DELETE /keys/"+m.createKey("revoked", `"scopes":["admin"]`), "")
}

func (m *managed) checkKeys() {
	m.t.Helper()
	m.wantFields("full", "/keys", `"name":"full"`, `"name":"limited"`)
	m.wantStatus("limited", "/clients/pump", http.StatusOK)
	m.call("limited", "POST /publish", `{"topic":"news/1"}`)
	m.wantStatus("limited", "/keys", http.StatusForbidden)
	m.wantStatus("revoked", "/clients", http.StatusUnauthorized)
}
