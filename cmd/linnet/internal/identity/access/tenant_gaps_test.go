package access

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// afterEvent makes the broker find a store that was restored or upgraded, without the tenant a or a record of it.
func (b *userBroker) afterEvent(event string) {
	b.t.Helper()
	check := func(err error) {
		b.t.Helper()
		if err != nil {
			b.t.Fatal(err)
		}
	}
	ctx, notebook := b.t.Context(), b.server.Notebook(deletedTenantsNotebook)
	check(b.server.Tenants().Delete(ctx, "a"))
	check(notebook.Write(ctx, mqtt.Note{Key: "a"}))
	file := filepath.Join(b.config.DataDir, datadir.RestoredFile)
	switch event {
	case "restore":
		check(os.WriteFile(file, []byte(time.Now().Format(time.RFC3339Nano)), 0o600))
	case "upgrade to 0.5":
		check(notebook.Write(ctx, mqtt.Note{Key: gapsKey, Value: fmt.Appendf(nil, `[{"until":%q}]`, time.Now().Format(time.RFC3339Nano))}))
	case "failed migration":
		b.Migrated.MissesDeletions = true
	}
	if at := b.newRestore(); (at != nil) != (event == "restore") {
		b.t.Errorf("%s: before loadGaps, restored at %v", event, at)
	}
	b.loadGaps()
	b.expect("POST /tenants", `{"name":"a"}`, "active")
	check(os.RemoveAll(file)) // the next leader of a cluster has only the store
	b.loadGaps()
}

func TestTenantRemovedWithoutRecord(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		event, tenants string
		old, undated   bool
	}{
		{"restart", "", true, true},
		{"restore", "", false, false},
		{"restore", "create_on_login: true", false, false},
		{"restore", "accept_old_credentials: [a]", true, true},
		{"restore", "accept_old_credentials: ['*']", true, true},
		{"failed migration", "", false, true},
		{"upgrade to 0.5", "", false, true},
		{"upgrade to 0.5", "create_on_login: true", true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBrokerWithOptions(t, bridgetest.NewDisk().Options(t), "listeners: [{id: memory, protocol: tls, tls: {CERTS, tenant_from: organization}}]\n"+
				"access: {jwt: {secret: SECRET}}\ntenants: {enabled: true, from: [jwt], "+tc.tenants+"}", "")
			name, token, other, cert := fmt.Sprint(tc), currentToken("a"), currentToken("b"), currentCertificate("pump")
			b.wantAccepted(name+" before", b.present(cert), true)
			b.afterEvent(tc.event)
			if at := b.newRestore(); (at != nil) != (tc.event == "restore") {
				t.Errorf("%s: restored at %v", name, at)
			}
			b.wantAccepted(name+" new certificate", b.present(currentCertificate("pump")), true)
			b.wantAccepted(name+" old certificate", b.present(cert), tc.old)
			b.wantAccepted(name+" old token", b.login("fay", token), tc.old)
			b.wantAccepted(name+" no date", b.login("fay", tenantToken(`,"tenant":"a"`)), tc.undated)
			b.wantAccepted(name+" new token", b.login("fay", currentToken("a")), true)
			b.wantAccepted(name+" existing tenant", b.login("fay", other), true)
			b.wantAccepted(name+" ID", b.login("fay", tenantToken(`,"tenant":"a:`+b.server.Tenants().Get("a").ID()+`"`)), true)
		})
	}
}

func TestAccountsOfADeletedTenant(t *testing.T) {
	t.Parallel()
	for accepted, byName := range map[string]bool{"": false, "'*'": false, "a": true} {
		b := newTenantBroker(t, "", echoService(t), "from: [http], create_on_login: true, accept_old_credentials: ["+accepted+"]")
		try := func(tenant string, want bool) {
			t.Helper()
			if c := b.login("fay", `,"tenant":"`+tenant+`"`); (c != nil) != want {
				t.Errorf("with [%s], %s: accepted = %t", accepted, tenant, c != nil)
			} else if want {
				c.Close()
			}
		}
		old := "a:" + b.server.Tenants().Get("a").ID()
		try("a", true)
		try(old, true)
		b.expect("DELETE /tenants/a", "", "")
		try(old, false)
		try("a:", false)
		b.expect("POST /tenants", `{"name":"a","adopt":true}`, "active")
		try("a", byName)
		try(old, false)
		try("a:"+b.server.Tenants().Get("a").ID(), true)
	}
}

// fullDisk accepts only deletions while full is set.
type fullDisk struct {
	kv.KV
	full atomic.Bool
}

func (d *fullDisk) Apply(b *kv.Batch, sync bool) error {
	if d.full.Load() && b.Grows() {
		return kv.ErrNoSpace
	}
	return d.KV.Apply(b, sync)
}

func TestDeletionThatCannotBeRecorded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := &fullDisk{KV: bridgetest.NewDisk()}
		b := newBrokerWithOptions(t, bridgetest.Disk{KV: disk}.Options(t), "listeners: [{id: memory}]\naccess: {jwt: {secret: SECRET}}\n"+
			"tenants: {enabled: true, from: [jwt], create_on_login: true}", "")
		old := currentToken("a")
		b.wantAccepted("before", b.login("fay", old), true)
		disk.full.Store(true)
		b.expect("DELETE /tenants/a", "", "cannot record the deletion")
		disk.full.Store(false)
		b.wantAccepted("while deleting", b.login("fay", old), false)
		b.expect("DELETE /tenants/a", "", "")
		b.wantAccepted("new token", b.login("fay", currentToken("a")), true)
		b.wantAccepted("old token", b.login("fay", old), false)
	})
}
