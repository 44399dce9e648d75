package replica

import (
	"os"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/faketime"
)

func TestRestoredStateOutlivesFirstLeader(t *testing.T) {
	t.Parallel()
	const yaml, keys = "access: {password_file: DIR/users}", "[ ]"
	ann, bob, eve := userLine(t, "ann"), userLine(t, "bob"), userLine(t, "eve")
	var archived map[string][]byte
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		original := newSite(t, node, "yaml", yaml, "users", ann+bob)
		original.lead(term)
		p := original.entry.Parts[config.GeneralPasswordFile] // as if the API of release 0.8 had deleted ann
		p.Managed, p.Deployed = true, p.Digest
		original.entry.Parts[config.GeneralPasswordFile] = p.With(revisions.Digest([]byte(bob)), []byte(bob), 1)
		original.must(term.PutRevoked([]string{"stolen"}))
		var err error
		archived, err = original.ArchivedState()
		original.must(err)
	})

	for name, tt := range map[string]struct{ file, want string }{
		"restored password file": {bob, bob},
		"deployed password file": {ann + bob, bob},
		"new password file":      {eve, eve},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				node, term := alone(t)
				first := newSite(t, node, "yaml", yaml, "users", tt.file, datadir.KeysFile, keys, "tls-ticket-keys", "damaged")
				first.must(os.Mkdir(first.path(datadir.StoreDir), 0o700))
				for name, content := range archived {
					first.write(name, string(content))
				}
				first.must(first.seed(term))
				first.must(first.seed(term)) // as after a crash
				for name := range archived {
					if datadir.Exists(first.dir, name) {
						t.Errorf("%s is left for the next archive", name)
					}
				}

				next := newSite(t, node, "yaml", yaml, "users", tt.want)
				next.write("users", ann+bob) // the original file is deployed again
				next.start(node)
				cfg, err := next.Begin(term, next.load())
				next.must(err)
				next.must(newFiles(node, cfg, next.log()).Begin(term))
				next.expect("the next leader", cfg.Access.PasswordFile, tt.want)
				next.expect("the next leader", next.path(datadir.KeysFile), keys)
				if got, err := node.Revoked(); !slices.Equal(got, []string{"stolen"}) {
					t.Errorf("revoked: %v, %v", got, err)
				}
			})
		})
	}
}
