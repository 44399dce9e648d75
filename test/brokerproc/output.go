package brokerproc

import (
	"bytes"
	"encoding/json"
	"io"
	"net/url"
	"sync"
)

// tailBytes is how much of a process's output is kept.
const tailBytes = 8 << 10

// output receives the standard error of a process. It keeps the tail and parses JSON log lines.
type output struct {
	ready     chan string
	onMessage func(message string)
	copyTo    io.Writer

	mu      sync.Mutex
	tail    []byte
	partial []byte // a line that is not complete yet
}

// Write implements io.Writer.
func (o *output) Write(b []byte) (int, error) {
	if o.copyTo != nil {
		_, _ = o.copyTo.Write(b) // a failed copy must not block the process
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tail = append(o.tail, b...)
	o.tail = o.tail[max(0, len(o.tail)-tailBytes):]
	o.partial = append(o.partial, b...)
	for {
		line, rest, ok := bytes.Cut(o.partial, []byte("\n"))
		if !ok {
			return len(b), nil
		}
		o.parse(line)
		o.partial = rest
	}
}

// parse passes a line's message to onMessage, and the MQTT address of a "ready" line to ready.
func (o *output) parse(line []byte) {
	var entry struct {
		Msg  string   `json:"msg"`
		URLs []string `json:"urls"`
	}
	if json.Unmarshal(line, &entry) != nil {
		return
	}
	if o.onMessage != nil {
		o.onMessage(entry.Msg)
	}
	if entry.Msg != "ready" {
		return
	}
	for _, raw := range entry.URLs {
		if u, err := url.Parse(raw); err == nil && u.Scheme == "mqtt" {
			select {
			case o.ready <- u.Host:
			default: // a cluster node logs it each time that it becomes the leader
			}
			return
		}
	}
}

// String returns the tail of the output.
func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.tail)
}
