package mqtt

import (
	"time"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// On a slow link, the output buffer may hold minutes of messages, and a client whose PINGRESP waited behind them would
// give up the connection. So a writer goroutine that has spent socket.SlowAfter on one output continues as a slowWriter, which
// sends replies first, until it has caught up. Otherwise packets are sent in the order in which they were appended:
// many programs use a PINGREQ to learn that they have received everything.

// writeUntilSlow writes l from an offset on, blocking as needed, and returns the offset that it has reached. That is
// the end unless the link is slow or has failed.
func (c *Client) writeUntilSlow(l output, offset int) (int, error) {
	began, start := c.server.clock.Now(), 0
	if offset == l.size() {
		return offset, c.transport.WriteAll(nil) // the transport may have buffered bytes
	}
	for _, part := range l.parts() {
		for offset < start+len(part) {
			b := part[offset-start:]
			if !c.inline { // collectors depend on the order
				if time.Duration(c.server.clock.Now()-began) >= socket.SlowAfter {
					return offset, nil
				}
				b = b[:min(len(b), socket.WriteStep)]
			}
			if err := c.transport.WriteAll(b); err != nil {
				return offset, err
			}
			offset += len(b)
		}
		start += len(part)
	}
	return offset, nil
}

// slowWriter holds the output that a writer goroutine has taken from the buffer, with the replies separated.
type slowWriter struct {
	client    *Client
	replies   []byte
	outputs   []slowOutput
	midPacket bool // the last byte written did not end a packet
}

// slowOutput is an output without its replies. It counts as pending until all of it is written.
type slowOutput struct {
	output
	segments  []segment // not written yet
	sampledAt instant
}

// segment is a part of an output for one write.
type segment struct {
	b         []byte
	midPacket bool // its last packet continues in the next segment
}

// writeSlowly writes l from an offset on, and whatever is appended meanwhile. It releases all of that, and subtracts it
// from the pending bytes. The caller is the writer.
func (c *Client) writeSlowly(l output, offset int) error {
	w, o := slowWriter{client: c}, &c.out
	w.add(l, offset)
	for len(w.outputs) > 0 {
		if next := o.takeFor(nil); next.size() > 0 {
			w.add(next, 0)
		}
		if err := w.step(); err != nil {
			for i := range w.outputs {
				w.outputs[i].release()
			}
			return err
		}
	}
	return c.transport.WriteAll(nil) // the transport may have buffered bytes
}

// add splits the output that was taken last into replies and segments. Its bytes before offset are already written.
func (w *slowWriter) add(l output, offset int) {
	out := slowOutput{output: l, sampledAt: w.client.out.writingSampledAt} // only the writer uses that field

	// next is where the next packet starts. Like offset, it is relative to the current part. begun is set if the packet
	// before it is partly written.
	next, begun := 0, false
	for _, part := range l.parts() {
		from := max(offset, 0)
		cut := func(to int) {
			if to > from {
				out.segments, from = append(out.segments, segment{part[from:to], next > to}), to
			}
		}
		for next < len(part) {
			first, n, size, err := packets.ScanHeader(part[next:])
			end := next + n + size
			switch {
			case err != nil || n == 0: // not MQTT; see appendFinalRaw
				end = l.size()
			case next >= from && end <= len(part) && socket.Overtakes(packets.Type(first>>4)):
				cut(next)
				w.replies, from = append(w.replies, part[next:end]...), end
			case next-from >= socket.SlowStep || begun:
				cut(next)
			}
			begun = next < offset && offset < end
			w.midPacket, next = w.midPacket || begun, end
		}
		cut(len(part))
		next, offset = next-len(part), offset-len(part)
	}
	w.outputs = append(w.outputs, out)
}

// step writes the replies at the next packet boundary, and about socket.SlowStep bytes of other packets.
func (w *slowWriter) step() error {
	for written := 0; written < socket.SlowStep && len(w.outputs) > 0; {
		var b []byte
		switch out := &w.outputs[0]; {
		case len(w.replies) > 0 && !w.midPacket:
			b, w.replies = w.replies, nil
			written -= len(b) // replies must not starve the messages
		case len(out.segments) > 0:
			b, w.midPacket = out.segments[0].b, out.segments[0].midPacket
			out.segments = out.segments[1:]
		default:
			w.finishOutput()
			continue
		}
		if err := w.client.transport.WriteAll(b); err != nil {
			return err
		}
		written += len(b)
	}
	return nil
}

// finishOutput removes the first output, which has been written.
func (w *slowWriter) finishOutput() {
	out := w.outputs[0]
	w.outputs[0] = slowOutput{}
	w.outputs = w.outputs[1:]
	w.client.out.writingSampledAt = out.sampledAt
	w.client.finishWrite(out.output)
}
