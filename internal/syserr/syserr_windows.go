package syserr

import "syscall"

// The equivalents in winerror.h.
const (
	EADDRINUSE    = syscall.Errno(10048) // WSAEADDRINUSE
	EADDRNOTAVAIL = syscall.Errno(10049) // WSAEADDRNOTAVAIL
	EAFNOSUPPORT  = syscall.Errno(10047) // WSAEAFNOSUPPORT
	ECONNREFUSED  = syscall.Errno(10061) // WSAECONNREFUSED
	ECONNRESET    = syscall.Errno(10054) // WSAECONNRESET
	EPIPE         = syscall.Errno(10053) // WSAECONNABORTED, from a write after the peer has closed
	ENOTSOCK      = syscall.Errno(10038) // WSAENOTSOCK
	ENOSPC        = syscall.Errno(112)   // ERROR_DISK_FULL
	EDQUOT        = syscall.Errno(1295)  // ERROR_DISK_QUOTA_EXCEEDED
	EROFS         = syscall.Errno(19)    // ERROR_WRITE_PROTECT

	// Locked means that another process has locked a file.
	Locked = syscall.Errno(32) // ERROR_SHARING_VIOLATION
)
