//go:build !unix && !windows

package wholefile

import "os"

func keepOwner(*os.File, string) error { return nil }
