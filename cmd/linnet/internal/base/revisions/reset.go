package revisions

import "fmt"

// Reset returns the part with exactly the content of a file.
func (p Part) Reset(file Revision, version uint64) Part {
	if p.Digest != file.Digest {
		p = p.With(file.Digest, file.Content, version)
	}
	p.Content = file.Content
	p.ResetAt = version
	p.managedUsers = managedUsers{}
	return p
}

// CheckReset returns why a content cannot replace the part in a reset, along with the remedy.
func (p Part) CheckReset(name string, content []byte) error {
	if p.isEmptiedBy(name, content) {
		return fmt.Errorf("%w; %s", ErrEmptied, emptiedRemedy)
	}
	return nil
}
