package serve

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// A call of OnACLCheck for each delivery multiplies its cost, so every built-in hook has to do without it.
func TestBuiltInHooksDoNotCheckEachDelivery(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{
		"defaults":         "",
		"anonymous":        "access: {anonymous: everybody}",
		"files":            "access: {acl_file: DIR/acl, ledger_file: DIR/ledger, client_ids: '%u', jwt: {secret: 0123456789abcdef0123456789abcdef}}",
		"tenants":          "access: {user_database: true}\ntenants: {enabled: true}",
		"features":         "limits: {topic_levels: 9, refused_filters: [a]}\nsparkplug: true",
		"dynamic security": "access: {user_database: true, dynamic_security: {enabled: true}}",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := accessFiles(t)
			cfg, err := config.Parse(dir+"/linnet.yaml", []byte(strings.ReplaceAll(settings, "DIR", dir)+"\ndata_dir: "+dir+"\nlisteners: [{address: '127.0.0.1:0'}]"))
			if err != nil {
				t.Fatal(err)
			}
			b, err := newBroker(cfg, slog.New(slog.DiscardHandler), nil)
			if err != nil {
				t.Fatal(err)
			}
			if b.DryRun().ChecksEachDelivery() {
				t.Error("a hook has OnACLCheck without its own OnDeliveryCheck")
			}
			if err := b.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
