package revisions

import (
	"errors"
	"fmt"
)

// Reset returns the part with exactly the content of a file, and no record of the API's changes.
func (p Part) Reset(file Revision, version uint64) Part {
	if p.Digest != file.Digest {
		p = p.With(file.Digest, file.Content, version)
	}
	p.Content, p.Deployed, p.ResetAt = file.Content, file.Digest, version
	p.Shadowed, p.Displaced, p.ByHand = nil, nil, nil
	p.Managed = p.Managed || StampOf(file.Content) != ""
	return p
}

var errDeployedUnknown = errors.New("it contains changes from the API, and its deployed version is unknown")

// CheckReset returns why a file cannot replace the part in a reset, along with the remedy. Files that are not in use have no
// history, such as a password file that was converted to the user database.
func (p Part) CheckReset(name string, f OwnFile, inUse bool) error {
	switch stamp := StampOf(f.Deployed().Content); {
	case isBlank(f.Content) && !isBlank(p.Content) && p.hasEntries(name):
		return fmt.Errorf("%w; %s", ErrEmptied, emptiedRemedy)
	case stamp != "" && !inUse:
		return fmt.Errorf("%w; deploy it again, or delete its line %q", errDeployedUnknown, StampPrefix+stamp)
	}
	return nil
}

// isUnchangedSinceReset reports whether the part has the content that a Reset gave it.
func (p Part) isUnchangedSinceReset() bool {
	for _, version := range p.Replaced {
		if version > p.ResetAt {
			return false
		}
	}
	return p.ResetAt > 0
}
