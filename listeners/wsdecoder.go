package listeners

import (
	"io"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsflate"

	"github.com/linnetmq/linnet/internal/wsdeflate"
)

// wsDecoder extracts frames from raw bytes, however they are split. It never buffers a data frame, whatever
// length it declares: the payload is passed through as it arrives. Only the reader uses it.
type wsDecoder struct {
	frame   ws.Header // its Length counts the payload bytes that are still to come
	control []byte    // payload of a control frame, at most 125 bytes
	head    wsHead
	state   ws.State
	inside  bool  // frame is the current one, its payload not complete
	offset  uint8 // position in the mask

	compressed bool // the current message is; see endMessage
}

// wsHead holds the bytes of the next frame header received so far.
type wsHead struct {
	bytes      [ws.MaxHeaderSize]byte
	have, read uint8
}

// Read supplies the header to the parser, which never reads past a complete header.
func (h *wsHead) Read(p []byte) (int, error) {
	n := copy(p, h.bytes[h.read:h.have])
	if h.read += uint8(n); n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

func newWSDecoder() wsDecoder { return wsDecoder{state: ws.StateServerSide} }

// next decodes buf from index r on and moves payload of data frames to index w,
// which is never beyond r. It stops after a complete control frame, which is then
// in d.frame and d.control, or at the end of buf, and returns the new r and w.
func (d *wsDecoder) next(buf []byte, r, w int) (_, _ int, control bool, err error) {
	for r < len(buf) {
		if !d.inside {
			n, err := d.readHeader(buf[r:])
			if r += n; err != nil {
				return r, w, false, err
			}
			if !d.inside {
				break
			}
		}
		n := int(min(d.frame.Length, int64(len(buf)-r)))
		if d.frame.OpCode.IsControl() {
			d.control = append(d.control, buf[r:r+n]...)
			ws.Cipher(d.control[len(d.control)-n:], d.frame.Mask, int(d.offset))
		} else {
			copy(buf[w:], buf[r:r+n])
			ws.Cipher(buf[w:w+n], d.frame.Mask, int(d.offset))
			w += n
		}
		r += n
		d.frame.Length -= int64(n)
		d.offset = uint8((int(d.offset) + n) % len(d.frame.Mask))
		d.inside = d.frame.Length > 0
		if !d.inside && d.frame.OpCode.IsControl() {
			return r, w, true, nil
		}
	}
	return r, w, false, nil
}

// readHeader consumes header bytes from b and returns their number. Once the header is complete and valid, it
// sets d.inside.
func (d *wsDecoder) readHeader(b []byte) (n int, err error) {
	h := &d.head
	for size := h.size(); h.have < size; size = h.size() {
		took := copy(h.bytes[h.have:size], b[n:])
		n, h.have = n+took, h.have+uint8(took)
		if h.have < size {
			return n, nil
		}
	}
	frame, err := ws.ReadHeaderBuffer(h, h.bytes[:]) // as its scratch space it overwrites only what it has read
	h.have, h.read = 0, 0
	if err != nil {
		return n, &wsError{ws.StatusProtocolError, err.Error()}
	}
	return n, d.begin(frame)
}

// size returns how long the header is, 2 as long as that is not known.
func (h *wsHead) size() uint8 {
	const masked, length = 0x80, 0x7f
	size := uint8(ws.MinHeaderSize)
	if h.have < size {
		return size
	}
	switch h.bytes[1] & length {
	case 126:
		size += 2
	case 127:
		size += 8
	}
	if h.bytes[1]&masked != 0 {
		size += 4
	}
	return size
}

// begin checks a header and makes its frame the current one.
func (d *wsDecoder) begin(frame ws.Header) error {
	if err := ws.CheckHeader(frame, d.state); err != nil {
		return &wsError{ws.StatusProtocolError, err.Error()}
	}
	if frame.OpCode == ws.OpText {
		return errTextFrame
	}
	if frame.Rsv != 0 { // CheckHeader allows any bits once there is an extension
		rest, _, err := wsflate.UnsetBit(frame)
		if err != nil || rest.Rsv != 0 {
			return errReservedBits
		}
		d.compressed = true
	}
	if frame.OpCode.IsControl() {
		d.control = d.control[:0]
	} else if frame.Fin {
		d.state = d.state.Clear(ws.StateFragmented)
	} else {
		d.state = d.state.Set(ws.StateFragmented)
	}
	d.frame, d.inside, d.offset = frame, true, 0
	return nil
}

// wanted returns how many bytes to receive, up to room, without passing the end of the current header or payload.
func (d *wsDecoder) wanted(room int) int {
	if !d.inside {
		return min(room, int(d.head.size()-d.head.have))
	}
	if d.compressed {
		room = min(room, wsdeflate.MaxFeed)
	}
	return int(min(int64(room), d.frame.Length))
}

// endMessage reports whether a compressed message has been decoded completely, and then forgets it.
func (d *wsDecoder) endMessage() bool {
	d.compressed = d.inside || d.state.Fragmented()
	return !d.compressed
}
