package brokerca

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testcert"
)

// addTenant returns the API key of a new tenant's administrator.
func (b *broker) addTenant(name string) string {
	b.must("POST /tenants", `{"name":"`+name+`"}`, nil)
	_, key, err := b.keys.CreateForTenant(name, name+b.service.tenant(name).ID(), []apitypes.Scope{apitypes.ScopeAdmin}, time.Time{})
	b.check(err)
	return key
}

func TestTenantReachesOnlyItsOwnCertificates(t *testing.T) {
	t.Parallel()
	b := &broker{t: t, disk: bridgetest.NewDisk()}
	b.start(ownListener)
	defer b.stop()
	put := func(name, tenant string) {
		b.must("PUT /user-database/users/"+name, fmt.Sprintf(`{"username":%q,"tenant":%q}`, name, tenant), nil)
	}
	b.addTenant("acme")
	put("p@acme", "acme")
	former := b.issue("p@acme", 0)
	b.must("DELETE /tenants/acme", "", nil)
	acme := b.addTenant("acme")
	b.addTenant("beta")
	put("p@acme", "acme")
	put("p@beta", "beta")
	put("rover", "beta")
	own, other, moved := b.issue("p@acme", 0), b.issue("p@beta", 0), b.issue("rover", 0)
	b.must("DELETE /certificates?username=rover", "", nil)
	b.must("DELETE /certificates?username=p@acme", "", nil)
	put("rover", "acme")
	for _, d := range []*device{former, own, moved} {
		b.service.recordRefusal(pemfile.CertificatesIn([]byte(d.Certificate))[0], "")
	}
	root, _ := b.service.CA.Certificate()
	namesake := *own
	namesake.Certificate = testcert.Authority(root.Subject.CommonName).Issue(authority.ClientTemplate("p@acme")).PEM()

	b.apiKey = acme
	if got := b.refusedReasons(); len(got) != 1 || got[own.Serial] != apitypes.RefusedRevoked {
		t.Errorf("the tenant sees %v", got)
	}
	const readmit = "POST /certificates/readmit"
	for i, tt := range []struct {
		key, request, body string
		status             int
	}{
		{acme, "GET /certificates/ca", "", 200},
		{acme, "DELETE /certificates/ca/lost", "", 403},
		{acme, "POST /certificates", `{"username":"p@beta"}`, 404},
		{acme, "DELETE /certificates?username=p@beta", "", 404},
		{acme, "DELETE /certificates?serial=" + other.Serial, "", 404},
		{acme, readmit, other.byFile(), 403},
		{acme, readmit, moved.byFile(), 403},
		{acme, readmit, moved.bySerial(), 404},
		{acme, readmit, former.byFile(), 403},
		{acme, readmit, former.bySerial(), 404},
		{"", readmit, moved.byFile(), 422},
		{"", readmit, former.bySerial(), 422},
		{"", readmit, namesake.byFile(), 422},
		{"", readmit, strings.Replace(own.byFile(), "p@acme", "rover", 1), 422},
		{acme, readmit, own.bySerial(), 200},
		{acme, readmit, own.byFile(), 200},
	} {
		b.apiKey = tt.key
		if got := b.call(tt.request, tt.body, nil); got != tt.status {
			t.Errorf("%d: %s: %d, want %d: %s", i, tt.request, got, tt.status, b.last.Body)
		}
	}
	var page apitypes.DeviceCertificateList
	b.must("GET /certificates", "", &page)
	if len(page.Certificates) != 1 || page.Certificates[0].Serial != own.Serial {
		t.Errorf("the tenant sees %v", page)
	}
	for d, want := range map[*device]bool{own: true, other: true, moved: false, former: false} {
		if got := b.connect(d, b.server.Listeners()[0], "") != nil; got != want {
			t.Errorf("%s is admitted: %t", d.Username, got)
		}
	}
}

func TestTenantsCertificateGrantsNoMoreThanItsPassword(t *testing.T) {
	t.Parallel()
	b, file := &broker{t: t, disk: bridgetest.NewDisk()}, filepath.Join(t.TempDir(), "passwords")
	_, hash, err := passwd.NewSecret()
	b.check(errors.Join(err, os.WriteFile(file, []byte("staff@acme:"+hash+"\n"), 0o600)))
	onlyFile := fmt.Sprintf("backends: [password_file], password_file: %q, id: ", file)
	b.start(ownListener + strings.Replace(ownListener, "id: own", onlyFile+"staff", 1) + strings.Replace(proxiedListener, "id: ", onlyFile, 1))
	defer b.stop()
	key := b.addTenant("acme")
	for _, name := range []string{"a", "b", "staff"} {
		b.must("POST /user-database/users", `{"username":"`+name+`@acme","tenant":"acme"}`, nil)
	}
	byOperator := b.issue("a@acme", 0)
	b.apiKey = key
	byTenant := b.issue("b@acme", 0)
	for _, l := range b.server.Listeners() {
		if b.connect(byOperator, l, "") == nil || (b.connect(byTenant, l, "") != nil) != (l.ID() == "own") {
			t.Errorf("listener %s admits the wrong certificates", l.ID())
		}
	}
	if status := b.call("POST /certificates", `{"username":"staff@acme"}`, nil); status != http.StatusForbidden {
		t.Errorf("for a user of the password file: %d", status)
	}
	b.check(b.service.Users().Update(t.Context(), func(tx *userdb.Tx) error {
		return tx.SetMarker("certificates-by:"+b.service.tenant("acme").ID(), maximumByTenant)
	}))
	if status := b.call("POST /certificates", `{"username":"b@acme"}`, nil); status != http.StatusForbidden {
		t.Errorf("beyond the limit: %d", status)
	}
}

// The record of a name's revoked certificates is bounded. Behind a proxy, the omitted ones must stay out too.
func TestOmittedRevocationsStillApply(t *testing.T) {
	t.Parallel()
	b := &broker{t: t, disk: bridgetest.NewDisk()}
	b.open(ownListener)
	defer b.stop()
	b.must("POST /user-database/users", userJSON("pump2", false), nil)
	first := b.issue("pump2", 100)
	for range 40 {
		b.must("DELETE /certificates?username=pump2", "", nil)
		b.issue("pump2", 1)
	}
	b.service.recordRefusal(pemfile.CertificatesIn([]byte(first.Certificate))[0], "")
	until, err := b.service.Users().RevokedUntil("pump2")
	if reason := b.refusedReasons()[first.Serial]; err != nil || !until.Equal(first.Expires) || reason != apitypes.RefusedRevoked {
		t.Errorf("revoked until %v, reason %q, %v", until, reason, err)
	}
}
