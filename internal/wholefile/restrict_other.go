//go:build !windows

package wholefile

// Restrict does nothing here, because the mode with which a file is created protects it.
func Restrict(string) error { return nil }
