package access

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/migration"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/mqtt"
)

// Where the config.Protection is stored.
const protectionNotebook, protectionKey = migration.ProtectionNotebook, migration.ProtectionKey

// protectionTimeout bounds how long a hung disk delays a start or a reload.
const protectionTimeout = 10 * time.Second

// KeepProtected returns cfg, or a copy that enables the user database if its users have protected the broker until now.
// running is the configuration in effect, or nil at a start.
func KeepProtected(server *mqtt.Server, running, cfg *config.Config, log *slog.Logger) (*config.Config, error) {
	var before *config.Protection
	book := server.Notebook(protectionNotebook)
	if cfg.Access.UserDatabase || !book.Durable() {
		return cfg, nil
	}
	if running != nil {
		before = running.Protection()
	} else if raw, err := book.Get(protectionKey); raw != nil || err != nil {
		if err := cmp.Or(err, json.Unmarshal(raw, &before)); err != nil {
			return nil, fmt.Errorf("read whether the user database was enabled: %w; set %s to true, or restore a backup", err, databaseSetting)
		}
	}
	if before == nil {
		return cfg, nil
	}
	if found, err := userdb.HasUsers(server); !found {
		return cfg, err
	}
	if running != nil || datadir.Exists(cfg.DataDir, datadir.ChangesFile) { // they were reset, and not lost with a disk
		before.Changes = nil
	}
	next, err := cfg.WithProtection(before, time.Now())
	if err == nil && next != cfg {
		log.Warn("the user database stays enabled, because its users protect this broker", "cure", "set "+databaseSetting+" to true or false")
	}
	return next, err
}

// recordProtection does not fail, because only a running broker can drain a full store.
func (a *policy) recordProtection() {
	var wanted []byte
	if p := a.config.Protection(); p != nil {
		wanted, _ = json.Marshal(p) // only a year after 9999 fails
	}
	book := a.server.Notebook(protectionNotebook)
	if stored, err := book.Get(protectionKey); !book.Durable() || err == nil && bytes.Equal(stored, wanted) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), protectionTimeout)
	defer cancel()
	if err := book.Write(ctx, mqtt.Note{Key: protectionKey, Value: wanted}); err != nil {
		a.log.Warn("cannot record whether the user database is enabled; the next start or reload tries again", "err", err)
	}
}
