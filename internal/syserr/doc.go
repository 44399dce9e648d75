// Package syserr has the error numbers that each operating system really returns. On Windows, the constants of the same
// names in package syscall are placeholders that match no error.
package syserr
