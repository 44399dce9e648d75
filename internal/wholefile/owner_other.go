//go:build !unix

package wholefile

import "os"

// keepOwner has nothing to do: the new file inherits the directory's permissions.
func keepOwner(*os.File, string) error { return nil }

// writable cannot check here, so any error comes from the write itself.
func writable(string) error { return nil }

// Share does nothing on this system.
func Share(string) error { return nil }
