package backups

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func (m *Manager) diskFile() string {
	return absolute(filepath.Join(m.dataDir, datadir.BackupDiskFile))
}

// trackDisk records a backup directory that is on a separate disk, which holds neither the system nor the data. It
// reports whether the recorded directory no longer is. Only the path is stored, because device numbers change between
// boots, and disks get replaced.
func (m *Manager) trackDisk() (isMissing bool) {
	backups, errBackups := m.deviceOf(m.dir)
	data, errData := m.deviceOf(m.dataDir)
	system, errSystem := m.deviceOf("/")
	if cmp.Or(errBackups, errData, errSystem) != nil {
		return false
	}
	record := absolute(m.dir) + "\n"
	stored, _ := os.ReadFile(m.diskFile()) // empty if there is no record
	wasSeparate, isSeparate := string(stored) == record, backups != data && backups != system
	if isSeparate && !wasSeparate {
		_ = wholefile.Replace(m.diskFile(), []byte(record), wholefile.Own) // the next scan tries again
	}
	return wasSeparate && !isSeparate
}

func (m *Manager) hasMisplacedBackups() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.misplaced
}

func (m *Manager) misplacedAlarm() apitypes.Alarm {
	return apitypes.Alarm{
		Name: "backup", Text: absolute(m.dir) + " is no longer on a separate disk, so backups are going to the system or data disk",
		Help: "move those backups away, mount the disk, and run linnet backup; if the change is intended, delete " + m.diskFile(),
	}
}
