package rest

import (
	"context"
	"io/fs"
	"net/http"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

type oneBackup struct{}

func (oneBackup) List() ([]apitypes.BackupInfo, error) {
	return []apitypes.BackupInfo{{Name: "monday"}}, nil
}
func (oneBackup) Open(string) (fs.FS, error) { return fstest.MapFS{"backup.json": {}}, nil }
func (oneBackup) Delete(string) error        { return nil }

func TestCloseEndsABackup(t *testing.T) {
	t.Parallel()
	var a *testAPI
	a = newTestAPI(t, func(o *Options) {
		o.Backup = func(ctx context.Context, _ string) (apitypes.Backup, error) {
			a.handler.Close()
			select {
			case <-ctx.Done():
				return apitypes.Backup{}, ctx.Err()
			case <-time.After(20 * time.Second):
				return apitypes.Backup{}, nil
			}
		}
	})
	if status, text := a.text("POST", "/api/v1/backup", `{"name":"monday"}`); status != http.StatusServiceUnavailable || !strings.Contains(text, "shutting down") {
		t.Errorf("%d %s", status, text)
	}
}

// A proxy may give up long before a backup under load is done.
func TestBackupOutlastsItsRequest(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) {
		o.Backup = func(ctx context.Context, _ string) (apitypes.Backup, error) { return apitypes.Backup{}, ctx.Err() }
	})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := a.handler.node.backup(ctx, new(backupInput)); err != nil {
		t.Error(err)
	}
}
