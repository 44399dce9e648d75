package datadir

import (
	"errors"
	"os"
	"syscall"
)

// errSharingViolation is what Windows says of a file that another process has
// opened for writing and shares for reading only.
const errSharingViolation syscall.Errno = 32

// lockFile opens a file so that nobody else can write to it.
func lockFile(name string) (*os.File, error) {
	path, err := syscall.UTF16PtrFromString(name)
	if err != nil {
		return nil, err
	}
	handle, err := syscall.CreateFile(path, syscall.GENERIC_READ|syscall.GENERIC_WRITE,
		syscall.FILE_SHARE_READ, nil, syscall.OPEN_ALWAYS, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	if errors.Is(err, errSharingViolation) {
		return nil, errLocked
	}
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(handle), name), nil
}

// lockShared opens a file for reading, unless lockFile has locked it: opening a file without
// FILE_SHARE_WRITE fails while it is open for writing.
func lockShared(name string) (*os.File, error) {
	path, err := syscall.UTF16PtrFromString(name)
	if err != nil {
		return nil, err
	}
	handle, err := syscall.CreateFile(path, syscall.GENERIC_READ,
		syscall.FILE_SHARE_READ, nil, syscall.OPEN_EXISTING, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(handle), name), nil
}

// OwnedByUs accepts every file: the directory's access list decides.
func OwnedByUs(string) error { return nil }

// setPrivateUmask does nothing, because Windows has no modes.
func setPrivateUmask() {}
