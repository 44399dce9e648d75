package matrix

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// storeUsers puts the users and the rules of writeACL into the user database, before the broker starts. It writes the
// records as docs/dev/users.md specifies them, and so also checks that the broker still reads that format.
func (b *broker) storeUsers(cells []*cell) {
	record := func(key string, id uint64, text string, args ...any) mqtt.Note {
		header := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, 2), id)
		return mqtt.Note{Key: key, Value: fmt.Appendf(header, text, args...)}
	}
	const rule = `{"allow":true,"action":%q,"topic":%q}`
	rootTenant := ""
	if b.ctl.tenant != "" {
		rootTenant = home
	}
	notes := []mqtt.Note{
		{Key: "m", Value: fmt.Appendf(nil, `{"format":1,"version":2,"users":%d,"roles":1}`, len(cells)+1)},
		record("u"+root, 0, `{"hash":%q,"tenant":%q,"rules":[`+rule+","+rule+`]}`, passwordHash, rootTenant, "all", "#", "subscribe", "$sparkplug/#"),
		record("rown", 7, `{"rules":[`+rule+","+rule+","+rule+","+rule+","+rule+`]}`,
			"subscribe", endTopic, "subscribe", "$sparkplug/#", "all", "m/%u/#", "all", "moved/%u/#", "all", "spBv1.0/%u/#"),
	}
	for _, c := range cells {
		notes = append(notes, record("u"+c.user, 0, `{"hash":%q,"roles":[{"name":"own","id":7}],"tenant":%q}`, passwordHash, b.ctl.tenant),
			mqtt.Note{Key: "i\x00\x00\x00\x00\x00\x00\x00\x07u" + c.user, Value: []byte{}})
	}
	store, err := pebble.NewStore(pebble.Options{Dir: filepath.Join(b.dir, "data", "store")}, storage.Options{})
	if err == nil {
		err = errors.Join(mqtt.New(&mqtt.Options{Store: store}).Notebook("users").Write(b.t.Context(), notes...), store.Close())
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

func deleteStoredUsers(b *broker) {
	for _, c := range b.cells {
		b.mustCall(http.MethodDelete, "/users/"+c.user, nil)
	}
}

const (
	tenantBan        = "ban in a tenant"
	certificatesOnly = "certificates only"               // like a new password, it does not revoke earlier messages
	olderCertificate = "certificate older than its user" // the same

	revokedCertificate = "device certificate revoked" // the same
	// The listeners do not accept the passwords that a tenant can set, so they must refuse the certificates that it grants.
	readmittedByTenant = " and readmitted by a tenant"
)

func issueCertificates(b *broker) { b.issueWith("") }

func (b *broker) issueWith(key string) {
	b.certificates = map[string]tls.Certificate{}
	for _, c := range b.cells {
		var issued apitypes.IssuedCertificate
		_, text := b.call(key, http.MethodPost, "/certificates", apitypes.CertificateRequest{Username: c.user})
		err := json.Unmarshal(text, &issued)
		if err == nil {
			b.certificates[c.user], err = tls.X509KeyPair([]byte(issued.Certificate), []byte(issued.PrivateKey))
		}
		if err != nil {
			b.t.Fatalf("%v: %s", err, text)
		}
	}
}

func revokeCertificates(b *broker) {
	for _, c := range b.cells {
		b.mustCall(http.MethodDelete, "/certificates?username="+c.user, nil)
	}
}

func readmitAsTenant(b *broker) {
	revokeCertificates(b)
	var key struct{ Token string }
	if err := json.Unmarshal(b.mustCall(http.MethodPost, "/keys", map[string]any{"name": "portal", "tenant": home, "scopes": []string{"admin"}}), &key); err != nil {
		b.t.Fatal(err)
	}
	for user, cert := range b.certificates {
		request := apitypes.ReadmitRequest{Username: user, Serial: cert.Leaf.SerialNumber.Text(16)}
		if ok, text := b.call(key.Token, http.MethodPost, "/certificates/readmit", request); !ok {
			b.t.Fatalf("readmit %s: %s", user, text)
		}
	}
}

func requireCertificates(b *broker) {
	for _, c := range b.cells {
		b.mustCall(http.MethodPost, "/user-database/import?merge=true", json.RawMessage(c.expand(`{"user":{"username":"USER","login_method":"certificate"}}`)))
	}
}

func refuseOlderCertificates(b *broker) {
	for _, c := range b.cells {
		b.mustCall(http.MethodPost, "/user-database/import?merge=true", json.RawMessage(c.expand(`{"user":{"username":"USER","certificates_from":"2200-01-01T00:00:00Z"}}`)))
	}
}

func enforceGroup(b *broker) {
	b.enforce(`{"allow":false,"action":"all","topic":"m/${username}/#"},{"allow":false,"action":"all","topic":"spBv1.0/${username}/#"}`)
}

// enforce creates the enforced group with the given rules.
func (b *broker) enforce(rules string) {
	b.mustCall(http.MethodPost, "/user-database/roles", json.RawMessage(`{"name":"r","rules":[`+rules+`]}`))
	b.mustCall(http.MethodPost, "/user-database/groups", json.RawMessage(`{"name":"g","roles":[{"name":"r"}]}`))
	b.mustCall(http.MethodPost, "/user-database/import?merge=true", json.RawMessage(`{"settings":{"enforced_group":"g"}}`))
}
