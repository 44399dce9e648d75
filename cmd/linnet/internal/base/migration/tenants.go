package migration

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/mqtt"
)

// These describe the stores of releases 0.4 and 0.5, so they stay as they are if the packages that own the data change.
const (
	tenantsNotebook = "$tenants"
	deletedNotebook = "deleted-tenants"
	gapsKey         = "$gaps" // 0.5 writes it at its first start with tenants
	usersNotebook   = "users"
	usersMetaKey    = "m"
	historyNotebook = "history"
	changeLogSize   = 1000
)

// tenantEvidence is what a store shows about the releases that have managed its tenants.
type tenantEvidence struct {
	enabled, hasTenants, hasGaps bool
	deleted                      map[string]time.Time // the last deletion of each name in the change log
	logIsFull                    bool
}

// origin is unknown without tenants, because the two releases then leave no reliable difference.
func (e *tenantEvidence) origin() datadir.Release {
	switch {
	case e.hasGaps:
		return release05
	case e.enabled && (e.hasTenants || len(e.deleted) > 0):
		return release04
	}
	return datadir.UnknownRelease
}

func (m *migration) examineTenants() (*tenantEvidence, error) {
	gaps, err := m.server.Notebook(deletedNotebook).Get(gapsKey)
	e := &tenantEvidence{enabled: m.server.Tenants() != nil, hasGaps: gaps != nil, deleted: map[string]time.Time{}}
	err = errors.Join(err, m.server.Notebook(tenantsNotebook).Range("", "", func(string, []byte) bool {
		e.hasTenants = true
		return false
	}))
	changes := 0
	err = errors.Join(err, m.server.Notebook(historyNotebook).Range("change/", "change0", func(_ string, value []byte) bool {
		changes++
		if name, at := deletionIn(value); at.After(e.deleted[name]) {
			e.deleted[name] = at
		}
		return true
	}))
	e.logIsFull = changes >= changeLogSize
	return e, err
}

// deletionIn returns the tenant that an entry of the change log has deleted, or zero values.
func deletionIn(value []byte) (name string, at time.Time) {
	const operation = "deleteTenant"
	var stored struct {
		Entry struct {
			At        time.Time
			Operation string
			Status    int
			Details   struct{ Tenant string }
		}
	}
	if !bytes.Contains(value, []byte(operation)) || json.Unmarshal(value, &stored) != nil {
		return "", time.Time{}
	}
	c := &stored.Entry
	refused := c.Status >= http.StatusBadRequest && c.Status < http.StatusInternalServerError
	if c.Operation != operation || refused || mqtt.ValidTenantName(c.Details.Tenant) != nil {
		return "", time.Time{}
	}
	return c.Details.Tenant, c.At.UTC().Truncate(time.Second)
}

// unlockUsers lets tenants change the restrictions that release 0.4 has stored, as they could then.
func (m *migration) unlockUsers() error {
	var meta struct{ Version uint64 }
	err := m.read(usersNotebook, usersMetaKey, &meta)
	m.UsersVersion = meta.Version
	return err
}

// recordDeletions records the tenants that release 0.4 has deleted. It skips those that exist again, whose clients must
// keep working.
func (m *migration) recordDeletions(ctx context.Context, found *tenantEvidence) error {
	if !m.MissesDeletions {
		return nil
	}
	for name, at := range found.deleted {
		var deletion struct {
			At time.Time `json:"at"`
		}
		tenant, err := m.server.Notebook(tenantsNotebook).Get(name)
		err = errors.Join(err, m.read(deletedNotebook, name, &deletion))
		if err == nil && tenant == nil && deletion.At.Before(at) {
			deletion.At = at
			err = m.write(ctx, deletedNotebook, name, deletion)
		}
		if err != nil {
			return err
		}
	}
	m.MissesDeletions = false
	return nil
}
