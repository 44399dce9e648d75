package source

import (
	"bytes"
	"io"

	"github.com/linnetmq/linnet/mqtt"
)

// requestMemory charges the body of a request to the server's memory budget.
type requestMemory struct {
	server   *mqtt.Server
	reserved int64
}

const (
	readStep = 64 << 10
	// memoryPerStep allows for the growth of the buffer, and for the message that is built from it.
	memoryPerStep = 3 * readStep
)

// readAll is like io.ReadAll, but reserves memory before each step after the first. It does not go by Content-Length, which
// a sender without a valid signature could use to reserve the budget. The error is errBusy if there is no room.
func (m *requestMemory) readAll(r io.Reader) ([]byte, error) {
	var body bytes.Buffer
	for {
		if n, err := body.ReadFrom(io.LimitReader(r, readStep)); err != nil || n < readStep {
			return body.Bytes(), err
		}
		if !m.server.ReserveMemory(nil, memoryPerStep) {
			return nil, errBusy
		}
		m.reserved += memoryPerStep
	}
}

func (m *requestMemory) release() {
	if m.reserved > 0 {
		m.server.ReleaseMemory(nil, m.reserved)
	}
}
