//go:build !windows

package syserr

import "syscall"

// The errors of errno(3).
const (
	EADDRINUSE    = syscall.EADDRINUSE
	EADDRNOTAVAIL = syscall.EADDRNOTAVAIL
	EAFNOSUPPORT  = syscall.EAFNOSUPPORT
	ECONNREFUSED  = syscall.ECONNREFUSED
	ECONNRESET    = syscall.ECONNRESET
	EPIPE         = syscall.EPIPE
	ENOTSOCK      = syscall.ENOTSOCK
	ENOSPC        = syscall.ENOSPC
	EDQUOT        = syscall.EDQUOT
	EROFS         = syscall.EROFS

	// Locked means that another process has locked a file.
	Locked = syscall.EAGAIN
)
