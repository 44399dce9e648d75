package upgradecheck

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// userItems concern the user database, tenants and API keys.
var userItems = []item{
	{
		release: "0.9", name: "sessions of deleted users", find: settingIf("access.user_database", hasUserDatabase),
		text: "deleting a user now ends its sessions, and the upgrade ends those of users who were deleted before it; " +
			`to keep the queues, use "linnet users disable" or a ban, and remove --sessions from scripts`,
	},
	{
		release: "0.9", name: "imports of users", find: settingIf("access.user_database", hasUserDatabase),
		text: "they now keep the fields that a file omits; to replace users completely, pass --merge=false",
	},
	{
		release: "0.9", name: "certificates of deleted users",
		find: settingIf("access.user_database", func(c *config.Config) bool { return hasUserDatabase(c) && c.HasCertificateUsers() }),
		text: "those from another CA now stay refused; to accept them, add the user again with login_method: any",
	},
	{
		release: "0.9", name: "users who leave a tenant",
		find: settingIf("tenants.enabled", func(c *config.Config) bool { return hasUserDatabase(c) && c.Tenants.Enabled }),
		text: "moving a user now ends its sessions in the old tenant; let its clients receive their queued messages first",
	},
	{
		release: "0.9", name: "tenants on a new or salvaged store", find: settingIf("tenants.enabled", func(c *config.Config) bool { return c.Tenants.Enabled }),
		text: "a tenant that is created there now refuses earlier credentials; for the same customer, set tenants.accept_old_credentials",
	},
	{
		release: "0.9", name: "API keys", find: keysWithoutCreator,
		text: `deleting an account, or taking away its admin scope, now revokes the keys that it has created; these have no recorded creator, so review "linnet keys" once`,
	},
}

// settingIf returns a finder that names one setting.
func settingIf(key string, applies func(*config.Config) bool) finder {
	return inConfig(func(c *config.Config) []string {
		if applies(c) {
			return []string{key}
		}
		return nil
	})
}

func hasUserDatabase(c *config.Config) bool { return c.Access.UserDatabase }

func keysWithoutCreator(_ context.Context, in *Installation) ([]string, error) {
	type key struct {
		Name    string `json:"name"`
		Creator string `json:"creator"`
	}
	var keys []key
	text, err := os.ReadFile(filepath.Join(in.Config.DataDir, datadir.KeysFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &keys)
	}
	return namesOf(keys, func(k *key) (string, bool) { return k.Name, k.Creator == "" }), err
}
