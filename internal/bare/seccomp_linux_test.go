//go:build amd64 || arm64

package bare

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"unsafe"
)

// Each case runs in a process of its own, which installs the filter.
func TestSeccompFilter(t *testing.T) {
	t.Parallel()
	const variable = "LINNET_TEST_SECCOMP"
	const killProcess, killThread, trap, fail, allow = 0x80000000, 0, 0x30000, 0x50000 | uint32(syscall.EPERM), 0x7fff0000
	for name, tt := range map[string]struct {
		call, action uint32
		want         error
	}{
		"process": {sysRingSetup, killProcess, errRingForbidden},
		"thread":  {sysRingSetup, killThread, errRingForbidden},
		"trap":    {sysRingSetup, trap, errRingForbidden},
		"enter":   {sysRingEnter, killProcess, errRingForbidden},
		"error":   {sysRingSetup, fail, nil},
		"allow":   {sysRingSetup, allow, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(variable) == "" {
				child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
				child.Env = append(os.Environ(), variable+"=1", "GORACE=atexit_sleep_ms=0")
				if out, err := child.CombinedOutput(); err != nil {
					t.Errorf("%v: %s", err, out)
				}
				return
			}
			installFilter(t, []syscall.SockFilter{
				{Code: syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS},
				{Code: syscall.BPF_JMP | syscall.BPF_JEQ, K: tt.call, Jf: 1},
				{Code: syscall.BPF_RET, K: tt.action},
				{Code: syscall.BPF_RET, K: allow},
			})
			c, _ := pair(t, "tcp", "127.0.0.1:0")
			fd := held(t, c)
			all := []Transfer{{FD: fd, B: []byte("x")}, {FD: fd, B: []byte("y")}}
			if SendAll(all); all[0].N != 1 || all[1].N != 1 {
				t.Errorf("the transfers ended as %+v", all)
			}
			if err := CheckRing(); !errors.Is(err, tt.want) {
				t.Errorf("CheckRing returned %v, want %v", err, tt.want)
			}
		})
	}
}

func installFilter(t *testing.T, filter []syscall.SockFilter) {
	t.Helper()
	const noNewPrivileges, setFilter, allThreads = 38, 1, 1
	seccomp := map[string]uintptr{"amd64": 317, "arm64": 277}[runtime.GOARCH]
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0)
	if errno == 0 {
		_, _, errno = syscall.RawSyscall(seccomp, setFilter, allThreads, uintptr(unsafe.Pointer(&program)))
	}
	if errno != 0 {
		t.Fatal(errno)
	}
}
