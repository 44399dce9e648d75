// Package dirsync checks that replacing a file would survive a power failure. The directory must be synced
// after the rename, so it must be opened after it, which inotify reports on Linux. On other systems, nothing
// is checked.
package dirsync

import "testing"

// Expect makes a change that replaces the file name in dir, and fails the test unless the
// directory is opened after that.
func Expect(t *testing.T, dir, name string, change func()) {
	t.Helper()
	renamed, synced := watch(t, dir, name, change)
	switch {
	case !renamed:
		t.Errorf("%s was not replaced by a renaming", name)
	case !synced:
		t.Errorf("the directory of %s was not synced: a power cut brings the old file back", name)
	}
}
