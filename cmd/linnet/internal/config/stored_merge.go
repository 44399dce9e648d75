package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/errinfo"
)

// storedState records how stored changes were merged into a configuration. It is never modified.
type storedState struct {
	base     *Config // nil if none were merged
	changes  StoredChanges
	rejected map[string]error // by unit
}

// The states of a stored change.
const (
	StateActive     = "active"
	StateSuperseded = "superseded" // the file's entry was edited later
	StateRejected   = "rejected"   // it is not valid together with the file
)

// StoredStatus is a stored change with its state.
type StoredStatus struct {
	StoredChange
	State string
	Err   error // why it is rejected
}

// Stored returns the stored changes of c as they should be saved, including those that are not in effect.
func (c *Config) Stored() StoredChanges { return c.stored.changes }

// StoredStatus returns the state of each stored change.
func (c *Config) StoredStatus() (all []StoredStatus) {
	for _, s := range c.stored.changes {
		if c.isTombstone(&s) {
			continue
		}
		status := StoredStatus{StoredChange: s, State: StateActive}
		if s.Superseded {
			status.State = StateSuperseded
		} else if status.Err = c.stored.rejected[s.unit()]; status.Err != nil {
			status.State = StateRejected
		}
		all = append(all, status)
	}
	return all
}

// WithoutStored returns what the file, the environment and the flags specify. The caller must not modify it.
func (c *Config) WithoutStored() *Config { return cmp.Or(c.stored.base, c) }

// WithStored returns the effective configuration: WithoutStored with the changes on top, validated by check. Changes
// that would make it invalid are skipped, so that a broker can start after any valid edit of its file.
func (c *Config) WithStored(changes StoredChanges, check func(*Config) error) (*Config, error) {
	base := c.WithoutStored()
	if err := changes.checkListenerIDs(base); err != nil {
		return nil, err
	}
	changes = changes.reconcile(base)
	try := func(rejected map[string]error) (*Config, error) {
		next, err := base.merge(changes, rejected)
		if err != nil {
			return nil, err
		}
		return next, check(next)
	}
	next, err := try(nil)
	if err == nil {
		return next, nil
	}
	if next = mergeValid(changes, err, try); next == nil {
		return nil, err
	}
	return next, nil
}

// mergeValid skips changes until the rest is valid, and then adds back one at a time. That needs several passes because a
// rule can depend on a bridge. It returns nil if it finds no valid configuration.
func mergeValid(changes StoredChanges, last error, try func(rejected map[string]error) (*Config, error)) *Config {
	rejected := map[string]error{}
	for last != nil && changes.rejectCauses(last, rejected) {
		_, last = try(rejected) // even the file alone is invalid if one of its rules uses a stored bridge
	}
	for progress := true; progress; {
		progress = false
		for _, s := range changes {
			if rejected[s.unit()] == nil {
				continue
			}
			delete(rejected, s.unit())
			if next, err := try(rejected); err == nil || next != nil && countProblems(err) < countProblems(last) {
				last, progress = err, true
			} else {
				rejected[s.unit()] = err
			}
		}
	}
	if next, err := try(rejected); err == nil {
		return next
	}
	return nil
}

// rejectCauses adds the changes that an error names to rejected, or all optional ones if it names none. It reports whether
// it has added any.
func (all StoredChanges) rejectCauses(err error, rejected map[string]error) bool {
	candidates := slices.DeleteFunc(slices.Clone(all), func(s StoredChange) bool { return s.Superseded || s.controlsAccess() || rejected[s.unit()] != nil })
	causes := StoredCauses(err)
	isNamed := func(s StoredChange) bool { return slices.Contains(causes, s.ID()) }
	anyNamed := slices.ContainsFunc(candidates, isNamed)
	for _, s := range candidates {
		if !anyNamed || isNamed(s) {
			rejected[s.unit()] = err
		}
	}
	return len(candidates) > 0
}

// controlsAccess reports whether skipping the change could let someone in.
func (s *StoredChange) controlsAccess() bool {
	changesListener := List(s.Key) == ListenerList && s.Base != "" // as opposed to adding one
	return inSection(s.Key, "access") || inSection(s.Key, "admin") || inSection(s.Key, "tenants") || changesListener
}

func countProblems(err error) int {
	if problems, ok := errors.AsType[Problems](err); ok {
		return len(problems)
	}
	if err != nil {
		return 1
	}
	return 0
}

// Edit returns the configuration with more stored changes, which the caller must validate.
func (c *Config) Edit(now time.Time, edits ...StoredChange) (*Config, error) {
	base, changes, rejected := c.WithoutStored(), c.Stored(), maps.Clone(c.stored.rejected)
	for _, s := range edits {
		s.Time = now.UTC().Truncate(time.Second)
		changes = changes.with(s, base)
		delete(rejected, s.unit())
	}
	if size := len(changes.Encode()); size > maxStoredBytes && size > len(c.Stored().Encode()) {
		return nil, fmt.Errorf(`the stored changes would exceed %s; move some to the configuration file with "linnet config export"`, formatSize(maxStoredBytes))
	}
	return base.merge(changes, rejected)
}

// CheckStoredStayActive returns an error if next has to skip a stored change that is in effect in c.
func (c *Config) CheckStoredStayActive(next *Config) error {
	var errs []error
	for _, s := range next.StoredStatus() {
		if s.Err != nil && c.stored.rejected[s.unit()] == nil {
			errs = append(errs, fmt.Errorf(`the stored change %s would no longer be valid; change it first, or run "linnet config reset %[1]s": %w`, s.ID(), s.Err))
		}
	}
	return errors.Join(errs...)
}

// HasStored reports whether a list or a setting has stored changes that the file has not superseded.
func (c *Config) HasStored(key string) bool {
	unit := (&StoredChange{Key: key}).unit()
	return slices.ContainsFunc(c.Stored(), func(s StoredChange) bool { return !s.Superseded && inSection(s.Key, unit) })
}

// Conflicts returns the IDs of the edits of c that would not be in effect in later, which has a newer version of the file.
func (c *Config) Conflicts(later *Config, edits []StoredChange) (ids []string) {
	differs := func(s *StoredChange) bool { return c.WithoutStored().digest(s) != later.WithoutStored().digest(s) }
	for _, s := range edits {
		if differs(&s) || s.Replaces != "" && differs(&StoredChange{Key: s.Key, Name: s.Replaces}) || later.stored.rejected[s.unit()] != nil {
			ids = append(ids, s.ID())
		}
	}
	return ids
}

// SourceFile returns the name of the configuration file in any format, or "".
func (c *Config) SourceFile() string {
	if c.Imported != nil {
		return c.Imported.File
	}
	return c.FileName
}

// AsInputError rewrites the positions in an error about edits that have not been stored, so that they refer to what the
// user has entered. Only an entry that was entered as text has lines.
func AsInputError(err error, edits []StoredChange) error {
	if err == nil {
		return nil
	}
	var positions []string
	for _, p := range errinfo.All[Problem](err) {
		switch i := slices.IndexFunc(edits, func(s StoredChange) bool { return p.place.File == storedPlace+s.ID() }); {
		case i < 0, p.place.Line == 0:
		case slices.Contains(Lists, List(edits[i].Key)):
			p.place.File = "the " + List(edits[i].Key).Noun()
			positions = append(positions, p.At+": ", p.place.String()+": ")
		default:
			positions = append(positions, p.At+": ", "")
		}
	}
	return Reworded(err, strings.NewReplacer(positions...).Replace(err.Error()))
}
