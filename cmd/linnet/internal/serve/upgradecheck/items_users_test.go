package upgradecheck

import (
	"os"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
)

func TestUserItems(t *testing.T) {
	const (
		database, always = "access: {user_database: true}\n", "sessions of deleted users, imports of users"
		salvaged         = "tenants on a new or salvaged store"
		foreign          = "listeners: [{protocol: tls, tls: {client_ca_file: ca.pem, verify_client: required, identity: common_name}}]"
	)
	for settings, want := range map[string]string{
		foreign:                               "",
		database:                              always,
		database + foreign:                    always + ", certificates of deleted users",
		database + "tenants: {enabled: true}": always + ", users who leave a tenant, " + salvaged,
		"tenants: {enabled: true}":            salvaged,
	} {
		if r := run(t.Context(), installationOf(t, settings, nil), oldestRelease, userItems); subjects(r.Changes) != want || r.Uninspected != nil {
			t.Errorf("%s: got %q", settings, r)
		}
	}
}

func TestKeysWithoutCreator(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, want := range map[string][]string{`[{"name": "old"}, {"name": "new", "creator": "ann"}]`: {"old"}, "damaged": nil} {
		if err := os.WriteFile(datadir.KeysFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := keysWithoutCreator(t.Context(), installationOf(t, "data_dir: .", nil)); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: got %q, %v", text, got, err)
		}
	}
}
