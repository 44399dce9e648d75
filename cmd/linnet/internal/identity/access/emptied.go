package access

import (
	"errors"
	"os"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/accessext"
	"github.com/linnetmq/linnet/rest"
)

// refuseEmptied makes a file keep its entries if it becomes empty. A cluster decides that before it commits the file.
func refuseEmptied(cfg *config.Config, file accessext.Holding[*accessext.EmptyCheck]) {
	accessext.Of(file).Enabled = cfg.Cluster.Address == ""
}

func (a *policy) emptyChecks() (all []*accessext.EmptyCheck) {
	if a.passwords != nil {
		for _, u := range a.passwords.all {
			all = append(all, accessext.Of(u.file))
		}
	}
	if a.aclFiles != nil {
		for _, f := range a.aclFiles.all {
			all = append(all, accessext.Of(f))
		}
	}
	return all
}

// checkEmptied lets a reload fail before it has changed anything. Other errors are found when the files are parsed.
func (a *policy) checkEmptied() error {
	var errs []error
	for _, c := range a.emptyChecks() {
		if content, err := os.ReadFile(c.Path); err == nil {
			errs = append(errs, c.Check(content))
		}
	}
	return errors.Join(errs...)
}

func (a *policy) emptiedAlarms() (all []rest.Alarm) {
	for _, c := range a.emptyChecks() {
		if c.Failed() {
			all = append(all, rest.Alarm{
				Name: "file_invalid", Subject: c.Path, Text: c.Path + " has become empty; the previous version stays in effect until the next start",
				Help: "restore the file, or write a comment in it to remove all entries",
			})
		}
	}
	return all
}
