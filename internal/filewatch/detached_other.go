//go:build !unix

package filewatch

// Detached reports false, because this system does not mount single files.
func Detached(string) bool { return false }
