//go:build !unix

package wholefile

// writable cannot check here, so any error comes from the write itself.
func writable(string) error { return nil }

// Share does nothing on this system.
func Share(string) error { return nil }
