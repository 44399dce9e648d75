package access

import (
	"errors"
	"os"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// trackedFile is a password or ACL file whose last good version a single broker keeps in revisions.AccessFiles. A cluster decides
// before it commits a file.
type trackedFile struct {
	name, path string
	filter     *filewatch.Filter
	read       func(path string) ([]byte, error) // as reload does
	reload     func() error
}

func (a *policy) trackedFiles() (all []trackedFile) {
	add := func(f trackedFile) {
		if info, err := os.Stat(f.path); a.histories != nil && (err != nil || info.Mode().IsRegular()) { // a pipe can be read only once
			all = append(all, f)
		}
	}
	if a.passwords != nil {
		for _, u := range a.passwords.all {
			add(trackedFile{config.GeneralPasswordFile, u.path, &u.lastGood, textfile.Read, u.file.Reload})
		}
	}
	if a.aclFiles != nil {
		for _, f := range a.aclFiles.all {
			add(trackedFile{"access.acl_file", f.Name(), &f.Filter, textfile.ReadUnchecked, func() error { return reloadACL(f) }})
		}
	}
	return all
}

func reloadACL(f *auth.ACLFile) error {
	apply, err := f.Prepare()
	if apply != nil {
		apply()
	}
	return err
}

// openHistories reads what a single broker has recorded about its files.
func (a *Access) openHistories(cfg *config.Config) (err error) {
	if cfg.Cluster.Address == "" {
		a.histories, err = revisions.OpenAccessFiles(cfg.DataDir, a.log)
	}
	return err
}

// Histories returns that record, or nil in a cluster.
func (a *Access) Histories() *revisions.AccessFiles { return a.histories }

// trackFiles begins to track the files that are new in the policy, which is not in effect yet. With override, it accepts
// those that would be refused.
func (a *policy) trackFiles(override bool) {
	if a.histories == nil {
		return
	}
	var paths []string
	for _, f := range a.trackedFiles() {
		paths = append(paths, f.path)
	}
	a.histories.Use(paths)
	for _, f := range a.trackedFiles() {
		if override {
			a.histories.Override(f.path)
		}
		isNew := *f.filter == nil
		if isNew {
			*f.filter = func(content []byte, validate func([]byte) error) ([]byte, error) {
				return a.histories.Read(f.name, f.path, content, validate)
			}
		}
		if isNew || override {
			_ = f.reload() // it has just been read, and the next poll reports an error
		}
	}
	a.histories.ForgetUnused()
}

// checkRefusals lets a reload fail before it has changed anything. Other errors are found when the files are parsed.
func (a *policy) checkRefusals() error {
	var errs []error
	for _, f := range a.trackedFiles() {
		if content, err := f.read(f.path); err == nil {
			errs = append(errs, a.histories.Check(f.name, f.path, content))
		}
	}
	return errors.Join(errs...)
}

func (a *policy) refusalAlarms() (all []apitypes.Alarm) {
	for _, f := range a.trackedFiles() {
		if r, refused := errors.AsType[*revisions.Refusal](a.histories.Refusal(f.path)); refused {
			all = append(all, apitypes.Alarm{
				Name: "file_invalid", Subject: f.path, Text: f.path + " is not in effect, because " + revisions.ErrEmptied.Error(), Help: r.Remedy(),
			})
		}
	}
	return all
}
