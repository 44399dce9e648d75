//go:build !unix

package backups

import "errors"

// deviceOf is not needed on Windows, where a backup to a missing drive fails.
func deviceOf(string) (int64, error) { return 0, errors.ErrUnsupported }
