//go:build amd64 || arm64

package bare

import (
	"errors"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// Entering and leaving the kernel takes as long as sending a few bytes once there, and
// longer in a virtual machine. io_uring pays that cost once for many writes.

// SendAll does what Send does for several sockets, with one system call for up to
// ringSize of them. Where this process may not use io_uring, as in many containers, each
// needs its own call.
func SendAll(all []Transfer) { transferAll(opSend, all, Send) }

// ReceiveAll reads once from several sockets in the same way, without waiting.
func ReceiveAll(all []Transfer) { transferAll(opReceive, all, receive) }

// transferAll performs the transfers through a ring, and falls back to calling single for any that remain.
func transferAll(op uint8, all []Transfer, single func(fd int, b []byte) (int, error)) {
	if len(all) > 1 {
		all = all[ringTransfers(op, all):]
	}
	transferEach(all, single)
}

// ringTransfers performs transfers through a ring, and returns how many it performed.
func ringTransfers(op uint8, all []Transfer) (done int) {
	r := rings.get()
	if r == nil {
		return 0
	}
	defer rings.put(r)
	for done < len(all) {
		n := r.transfer(op, all[done:min(done+ringSize, len(all))])
		if n == 0 {
			break
		}
		done += n
	}
	return done
}

// rings is the process's pool of rings. It grows on demand, up to the number of processors.
var rings ringPool

type ringPool struct {
	unavailable atomic.Bool // io_uring is not available to this process

	mu      sync.Mutex
	free    []*ring
	created int
}

// get returns a ring from the pool, or nil if none is available.
func (p *ringPool) get() *ring {
	if p.unavailable.Load() || CheckRing() != nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.free); n > 0 {
		r := p.free[n-1] // its memory is still in the CPU cache
		p.free = p.free[:n-1]
		return r
	}
	if p.created == runtime.NumCPU() {
		return nil
	}
	r, err := newRing()
	switch errno := syscall.Errno(0); {
	case err == nil:
		p.created++
	case !errors.As(err, &errno) || !errno.Temporary(): // a temporary error means too many open files
		p.unavailable.Store(true)
	}
	return r
}

func (p *ringPool) put(r *ring) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, r)
}

// ring is an io_uring, for one goroutine at a time.
type ring struct {
	fd          int
	shared      [][]byte // shared with the kernel; the fields below point into it
	submissions []submission
	submitted   *atomic.Uint32 // tail of the submission queue: the total submitted so far
	consumed    *atomic.Uint32 // head of the submission queue: the total consumed by the kernel
	completions []completion
	completed   *atomic.Uint32
	seen        *atomic.Uint32 // completions read so far

	transfers []Transfer // in flight; keeps their bytes from moving
}

// ringSize is the maximum number of transfers per system call, a power of 2. The calling thread is busy until
// all of them are done.
const ringSize = 32

// submission is struct io_uring_sqe, as used for a send.
type submission struct {
	opcode  uint8
	_       [3]uint8
	fd      int32
	_       uint64
	address uint64
	length  uint32
	flags   uint32
	index   uint64
	_       [3]uint64
}

// completion is struct io_uring_cqe.
type completion struct {
	index  uint64
	result int32
	_      uint32
}

// ringParameters is struct io_uring_params. The offsets refer to the mapped memory.
type ringParameters struct {
	submissions, completions, flags, _, _, features, _ uint32
	_                                                  [3]uint32
	submission                                         struct {
		head, tail, _, _, _, _, array, _ uint32
		_                                uint64
	}
	completion struct {
		head, tail, _, _, _, entries, _, _ uint32
		_                                  uint64
	}
}

const (
	sysRingSetup = 425 // io_uring_setup
	sysRingEnter = 426 // io_uring_enter

	ringOffset        = 0 // offsets to map a ring and its submissions
	submissionsOffset = 0x10000000

	opSend         = 26 // IORING_OP_SEND
	opReceive      = 27 // IORING_OP_RECV
	enterGetEvents = 1  // IORING_ENTER_GETEVENTS; there is nothing to wait for, since no transfer waits

	// ringFeatures are IORING_FEAT_SINGLE_MMAP and NATIVE_WORKERS: the second came
	// with Linux 5.12, by which time non-blocking writes had long been honored.
	ringFeatures = 1<<0 | 1<<9
)

func newRing() (_ *ring, err error) {
	var p ringParameters
	fd, _, errno := syscall.Syscall(sysRingSetup, ringSize, uintptr(unsafe.Pointer(&p)), 0) //nolint:gosec // the kernel uses it during the call only
	if errno != 0 {
		return nil, os.NewSyscallError("io_uring_setup", errno)
	}
	r := &ring{fd: int(fd)}
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	if p.features&ringFeatures != ringFeatures {
		return nil, errors.ErrUnsupported
	}
	end := p.completion.entries + p.completions*uint32(unsafe.Sizeof(completion{}))
	shared, err := r.mmap(ringOffset, max(end, p.submission.array+4*p.submissions))
	if err != nil {
		return nil, err
	}
	submissions, err := r.mmap(submissionsOffset, p.submissions*uint32(unsafe.Sizeof(submission{})))
	if err != nil {
		return nil, err
	}
	for i := range p.submissions { // submission n always uses slot n
		*pointerAt[uint32](shared, p.submission.array+4*i) = i
	}
	r.submissions = unsafe.Slice(pointerAt[submission](submissions, 0), p.submissions) //nolint:gosec // as many were mapped
	r.submitted, r.consumed = pointerAt[atomic.Uint32](shared, p.submission.tail), pointerAt[atomic.Uint32](shared, p.submission.head)
	r.completions = unsafe.Slice(pointerAt[completion](shared, p.completion.entries), p.completions) //nolint:gosec // the same
	r.completed, r.seen = pointerAt[atomic.Uint32](shared, p.completion.tail), pointerAt[atomic.Uint32](shared, p.completion.head)
	return r, nil
}

// mmap maps memory that the kernel shares with the process.
func (r *ring) mmap(offset int64, size uint32) ([]byte, error) {
	b, err := syscall.Mmap(r.fd, offset, int(size), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED|syscall.MAP_POPULATE)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	r.shared = append(r.shared, b)
	return b, nil
}

func (r *ring) close() {
	for _, b := range r.shared {
		_ = syscall.Munmap(b) // cannot fail for a valid mapping
	}
	_ = syscall.Close(r.fd) // the error cannot be handled
}

// pointerAt returns a pointer to the value at an offset in the mapped memory.
func pointerAt[T any](mapped []byte, offset uint32) *T {
	return (*T)(unsafe.Pointer(&mapped[offset])) //nolint:gosec // the kernel says that it is there
}

// transfer performs the transfers in order and returns how many it performed. It stops early if the kernel
// rejects one or is short of memory.
func (r *ring) transfer(op uint8, all []Transfer) (done int) {
	r.transfers = all
	first := r.submitted.Load()
	for i := range all {
		t := &all[i]
		to := uintptr(unsafe.Pointer(&t.B[0])) //nolint:gosec // r.transfers keeps it where it is
		r.submissions[(first+uint32(i))%uint32(len(r.submissions))] = submission{
			opcode: op, fd: int32(t.FD), address: uint64(to), length: uint32(len(t.B)), flags: syscall.MSG_DONTWAIT, index: uint64(i),
		}
	}
	n := uint32(len(all))
	r.submitted.Store(first + n)
	_, _, _ = syscall.RawSyscall6(sysRingEnter, uintptr(r.fd), uintptr(n), uintptr(n), enterGetEvents, 0, 0) // r.consumed shows the result
	n = r.consumed.Load() - first
	r.submitted.Store(first + n) // withdraw the rest, which the caller handles
	r.recordResults()
	r.transfers = nil
	return int(n)
}

// recordResults stores the results of the completed transfers.
func (r *ring) recordResults() {
	seen, completed := r.seen.Load(), r.completed.Load()
	for ; seen != completed; seen++ {
		c := &r.completions[seen%uint32(len(r.completions))]
		t := &r.transfers[c.index]
		t.N, t.Err = int(max(c.result, 0)), nil
		if c.result < 0 {
			t.Err = syscall.Errno(-c.result)
		}
	}
	r.seen.Store(seen)
}
