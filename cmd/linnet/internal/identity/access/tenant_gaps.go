package access

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
)

// gapsKey is the record in deletedTenantsNotebook that lists the gaps. It is not a valid tenant name.
const gapsKey = "$gaps"

// recordGap is a time before which tenants may have been removed without a record, so that any later tenant may have a
// former customer's name. One that no restore has caused was stored by release 0.5, or results from a failed migration.
type recordGap struct {
	Until    time.Time `json:"until"`
	Restored bool      `json:"restored,omitempty"`
}

// loadGaps must be called after the tenants are loaded, and before any is created.
func (a *policy) loadGaps() {
	notebook := a.server.Notebook(deletedTenantsNotebook)
	if a.server.Tenants() == nil || !notebook.Durable() {
		return
	}
	gaps, changed, err := a.findGaps(notebook)
	if err != nil {
		gaps = []recordGap{{Until: time.Now(), Restored: true}}
	} else if changed {
		value, _ := json.Marshal(gaps) // these times always encode
		err = notebook.Write(context.Background(), mqtt.Note{Key: gapsKey, Value: value})
	}
	if a.Migrated.MissesDeletions {
		gaps = append(gaps, recordGap{Until: time.Now()})
	}
	if a.gaps.Store(&gaps); err != nil {
		a.log.Warn("cannot update the record of deleted tenants; new tenants may refuse earlier credentials", "err", err)
	}
}

func (a *policy) findGaps(notebook *mqtt.Notebook) (gaps []recordGap, changed bool, err error) {
	value, err := notebook.Get(gapsKey)
	if value != nil {
		err = json.Unmarshal(value, &gaps)
	}
	if err != nil {
		return nil, false, err
	}
	restore := recordGap{Restored: true}
	text, err := os.ReadFile(filepath.Join(a.config.DataDir, datadir.RestoredFile))
	if errors.Is(err, fs.ErrNotExist) {
		return gaps, false, nil
	} else if err == nil {
		err = restore.Until.UnmarshalText(text)
	}
	if slices.ContainsFunc(gaps, func(g recordGap) bool { return g.Restored && g.Until.Equal(restore.Until) }) {
		return gaps, false, err
	}
	if err == nil {
		a.restoredAt.Store(&restore.Until)
	}
	return append(gaps, restore), true, err
}

// newRestore returns the time of a restore during the first run after it, and otherwise nil. It also works before
// loadGaps, because the server reconciles the resources of tenants first.
func (a *Access) newRestore() *time.Time {
	if notebook := a.server.Notebook(deletedTenantsNotebook); notebook.Durable() {
		_, _, _ = a.current.Load().findGaps(notebook) // it sets restoredAt; loadGaps reports any error
	}
	return a.restoredAt.Load()
}

// checkGaps refuses credentials from before a gap for a tenant that is created after it. t is nil if the tenant does not
// exist yet, and issued is zero for credentials without a date.
func (a *policy) checkGaps(t *mqtt.Tenant, what string, issued time.Time) error {
	gaps, createOnLogin := a.gaps.Load(), a.config.Tenants.CreateOnLogin
	if gaps == nil || t == nil && !createOnLogin || a.acceptsOldCredentials(config.NeverDeleted) {
		return nil
	}
	for _, g := range *gaps {
		event := "a restore or the loss of the store may have removed a tenant with the same name"
		switch {
		case t != nil && t.CreatedAt().Before(g.Until), !issued.Before(g.Until.Truncate(time.Second)):
			continue
		case g.Restored:
		case issued.IsZero(), createOnLogin: // an upgrade must not lock out all future customers
			continue
		default:
			event = "the broker began to record deleted tenants"
		}
		return refuse("%s before %s, when %s; %s", what, g.Until.UTC().Format(time.RFC3339), event, oldCredentialsAdvice)
	}
	return nil
}
