package accessext

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"
)

// ErrEmptied is the error for a password or ACL file that has lost all its content, as after a failed deployment.
var ErrEmptied = errors.New("the file has become empty; restore it, or write a comment in it to remove all entries")

// EmptyCheck lets the binary make a password or ACL file keep its entries if the file becomes empty.
type EmptyCheck struct {
	Path       string
	HasEntries func() bool // whether there is anything to keep
	Enabled    bool        // set before the file is shared between goroutines
	failed     atomic.Bool
}

// Check returns ErrEmptied if the file's new content must not take effect.
func (c *EmptyCheck) Check(content []byte) error {
	failed := c.Enabled && len(bytes.TrimSpace(content)) == 0 && c.HasEntries()
	if c.failed.Store(failed); failed {
		return fmt.Errorf("%s: %w", c.Path, ErrEmptied)
	}
	return nil
}

// Failed reports whether the last Check has returned an error.
func (c *EmptyCheck) Failed() bool { return c.failed.Load() }
