//go:build amd64 || arm64

package bare

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"syscall"
	"unsafe"
)

// A seccomp filter may kill the process for a system call instead of returning an error, as systemd's
// SystemCallFilter= does by default. An unprivileged process cannot read its filter, but a child inherits it; see
// seccomp(2). So a child makes the calls first.

var errRingForbidden = errors.New("the seccomp filter kills a process that calls io_uring_setup or io_uring_enter")

// CheckRing returns an error if it is not safe to try io_uring, which is then never used. The first call may fork, so
// a program should make it at startup, while it is small.
func CheckRing() error { return checkRing() }

var checkRing = sync.OnceValue(func() error {
	if status, err := os.ReadFile("/proc/self/status"); err == nil && bytes.Contains(status, []byte("\nSeccomp:\t0\n")) {
		return nil
	}
	return probeRing()
})

// probeRing returns an error unless a child process survives the system calls of a ring.
func probeRing() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before := setSignalMask(^uint64(0)) // the child must not run Go's signal handlers
	pid, errno := forkProbe()
	setSignalMask(before)
	if errno != 0 {
		return fmt.Errorf("test the seccomp filter: %w", os.NewSyscallError("clone", errno))
	}
	var status syscall.WaitStatus
	_, err := syscall.Wait4(int(pid), &status, 0, nil)
	for errors.Is(err, syscall.EINTR) {
		_, err = syscall.Wait4(int(pid), &status, 0, nil)
	}
	switch {
	case err != nil:
		return fmt.Errorf("test the seccomp filter: %w", os.NewSyscallError("wait4", err))
	case !status.Exited():
		return errRingForbidden
	}
	return nil
}

func setSignalMask(mask uint64) (before uint64) {
	const sigSetmask = 2
	_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGPROCMASK, sigSetmask, uintptr(unsafe.Pointer(&mask)), uintptr(unsafe.Pointer(&before)), 8, 0, 0) //nolint:gosec // used during the call only
	return before
}

// forkProbe starts the child. That has no Go runtime, so it may only make raw system calls. Their arguments are invalid,
// so they have no effect.
//
//go:nosplit
//go:norace
func forkProbe() (pid uintptr, errno syscall.Errno) {
	pid, _, errno = syscall.RawSyscall6(syscall.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
	if pid != 0 || errno != 0 {
		return pid, errno
	}
	_, _, _ = syscall.RawSyscall6(syscall.SYS_PRCTL, syscall.PR_SET_DUMPABLE, 0, 0, 0, 0, 0) // no core dump
	_, _, _ = syscall.RawSyscall6(sysRingSetup, 0, 0, 0, 0, 0, 0)
	_, _, _ = syscall.RawSyscall6(sysRingEnter, ^uintptr(0), 0, 0, 0, 0, 0)
	for {
		_, _, _ = syscall.RawSyscall6(syscall.SYS_EXIT_GROUP, 0, 0, 0, 0, 0, 0)
	}
}
