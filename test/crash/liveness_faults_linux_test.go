//go:build acceptance

package crash

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/linnetmq/linnet/internal/retry"
)

// valve delays the operations of one part while its fault lasts.
type valve struct {
	delay   time.Duration
	began   atomic.Bool
	ended   <-chan struct{}
	end     context.CancelFunc
	delayed atomic.Int64 // operations
}

func (v *valve) isActive() bool {
	select {
	case <-v.ended:
		return false
	default:
		return v.began.Load()
	}
}

// pass returns when an operation may continue.
func (v *valve) pass() {
	if v.isActive() {
		v.delayed.Add(1)
		retry.Wait(v.ended, v.delay)
	}
}

// The structures of seccomp_unotify(2).
type (
	trappedCall struct {
		id        uint64
		thread, _ uint32
		number, _ uint32
		_, fd     uint64
		_         [5]uint64
	}
	trapAnswer struct {
		id, _    uint64
		_, flags uint32
	}
)

// launchTrapped starts a broker whose syncs, and other given system calls, wait for before. That gets the path of the
// call's file. The syncs are then skipped, so the speed of the real disk does not matter. It needs Linux 5.5, but not root.
func launchTrapped(t *testing.T, wg *sync.WaitGroup, p *Process, calls []uint32, before func(path string)) error {
	result := make(chan error)
	wg.Go(func() {
		runtime.LockOSThread() // the child inherits the filter of this thread, which ends with the goroutine
		listener, err := installTrap(calls)
		if err == nil {
			unix.SetNonblock(listener, true)
			file := os.NewFile(uintptr(listener), "seccomp")
			t.Cleanup(func() { file.Close() })
			wg.Go(func() { answerCalls(wg, file, before) })
			err = p.launch()
		}
		result <- err
	})
	return <-result
}

// installTrap traps the calling thread's syncs, and the given calls unless their third argument, a size, is at most 8.
// The Go runtime wakes its poller with such writes.
func installTrap(calls []uint32) (listener int, err error) {
	const numberOffset, sizeOffset = 0, 32
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_ABS, K: offset}
	}
	answer := func(action uint32) unix.SockFilter { return unix.SockFilter{Code: unix.BPF_RET, K: action} }
	is := func(call uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, Jf: 1, K: call}
	}
	trap, allow := answer(unix.SECCOMP_RET_USER_NOTIF), answer(unix.SECCOMP_RET_ALLOW)
	filter := []unix.SockFilter{
		load(numberOffset), is(unix.SYS_FSYNC), trap, is(unix.SYS_FDATASYNC), trap,
		is(unix.SYS_IO_SETUP), answer(unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)), // no asynchronous syncs
		load(sizeOffset),
		{Code: unix.BPF_JMP | unix.BPF_JGT, Jt: 1, K: 8},
		allow, load(numberOffset),
	}
	for _, call := range calls {
		filter = append(filter, is(call), trap)
	}
	filter = append(filter, allow)
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return 0, os.NewSyscallError("seccomp", errno)
	}
	return int(fd), nil
}

// answerCalls runs until the listener is closed.
func answerCalls(wg *sync.WaitGroup, listener *os.File, before func(path string)) {
	raw, _ := listener.SyscallConn()
	answer := func(call trappedCall) {
		path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", call.thread, call.fd))
		before(path)
		a := trapAnswer{id: call.id}
		if call.number != unix.SYS_FSYNC && call.number != unix.SYS_FDATASYNC {
			a.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
		}
		raw.Control(func(fd uintptr) {
			unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&a)))
		})
	}
	receiveAll := func(fd uintptr) (done bool) {
		for {
			ready := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
			_, err := unix.Poll(ready, 0)
			if err != nil || ready[0].Revents&unix.POLLERR != 0 { // a signal has interrupted it
				continue
			}
			if ready[0].Revents&unix.POLLIN == 0 {
				return false
			}
			var call trappedCall
			_, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call)))
			if errno == 0 { // otherwise a signal has interrupted one of the two sides, which repeats its call
				wg.Go(func() { answer(call) })
			}
		}
	}
	// A signal can also make the runtime's poller see an error, until the next event.
	for raw.Control(func(fd uintptr) { receiveAll(fd) }) == nil {
		raw.Read(receiveAll)
		<-time.After(time.Millisecond)
	}
}

// relayConnections forwards the connections of l to an address. Those that affected selects pass through the valve.
func relayConnections(wg *sync.WaitGroup, l net.Listener, to string, v *valve, affected func(net.Conn) bool) {
	for {
		from, err := l.Accept()
		if err != nil {
			return
		}
		target, err := net.Dial("tcp", to)
		if err != nil {
			from.Close()
			continue
		}
		isAffected := sync.OnceValue(func() bool { return affected(from) })
		for _, pair := range [][2]net.Conn{{from, target}, {target, from}} {
			wg.Go(func() {
				defer pair[1].Close()
				io.Copy(valvedWriter{pair[1], v, isAffected}, pair[0])
			})
		}
	}
}

type valvedWriter struct {
	to         io.Writer
	valve      *valve
	isAffected func() bool
}

func (w valvedWriter) Write(b []byte) (int, error) {
	if w.valve.isActive() && w.isAffected() {
		w.valve.pass()
	}
	return w.to.Write(b)
}

// socketPorts caches the ports of a process's sockets. The kernel's table is slow to read, and on a busy host, reading it
// for each connection makes the nodes time out and reconnect faster than it can be read.
type socketPorts struct {
	mu     sync.Mutex
	byName map[string]string
}

// isConnectionOf reports whether a process has the other end of a loopback connection.
func (p *socketPorts) isConnectionOf(pid int, conn net.Conn) bool {
	want := fmt.Sprintf("%04X%04X", conn.RemoteAddr().(*net.TCPAddr).Port, conn.LocalAddr().(*net.TCPAddr).Port)
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	return slices.ContainsFunc(files, func(file string) bool {
		name, _ := os.Readlink(file)
		return strings.HasPrefix(name, "socket:") && p.portsOf(name) == want
	})
}

func (p *socketPorts) portsOf(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.byName[name]; !known { // a socket that has not connected yet is looked up again
		// /proc/net shows the namespace of the main thread, which Network.dial may have left in that of a node.
		table, _ := os.ReadFile("/proc/thread-self/net/tcp")
		for line := range strings.Lines(string(table)) {
			f := strings.Fields(line)
			_, local, _ := strings.Cut(f[1], ":")
			_, remote, _ := strings.Cut(f[2], ":")
			p.byName["socket:["+f[9]+"]"] = local + remote
		}
	}
	return p.byName[name]
}
