package socket

import (
	"errors"
	"syscall"

	"github.com/linnetmq/linnet/internal/bare"
)

// Batch collects one write for each of several connections, and performs them with one system call where the
// kernel supports that. The zero value is empty.
type Batch struct {
	conns  []*bare.Conn
	writes []bare.Transfer // parallel to conns
}

// Add queues b for Write; b must not be used until then. It reports false if b has
// to be written separately.
func (w *Batch) Add(to Transport, b []byte) bool {
	s, ok := to.(*socket)
	if !ok || len(b) == 0 {
		return false
	}
	fd, err := s.Hold()
	if err != nil {
		return false // it is closed, which the separate write will report, or package net owns the descriptor
	}
	w.conns = append(w.conns, s.Conn)
	w.writes = append(w.writes, bare.Transfer{FD: fd, B: b})
	return true
}

// Write performs the writes without blocking. It calls wrote for each, in the order they were added, with the
// number of bytes that the socket accepted. The batch is then empty.
func (w *Batch) Write(wrote func(i int, b []byte, n int, err error)) {
	bare.SendAll(w.writes)
	for i, c := range w.conns {
		transfer := &w.writes[i]
		c.Release()
		if errors.Is(transfer.Err, syscall.EAGAIN) || errors.Is(transfer.Err, syscall.EINTR) {
			transfer.N, transfer.Err = 0, nil
		}
		wrote(i, transfer.B, transfer.N, transfer.Err)
	}
	clear(w.conns)
	clear(w.writes)
	w.conns, w.writes = w.conns[:0], w.writes[:0]
}
