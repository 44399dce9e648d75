package storage

import (
	"io"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// damagedBlock is an engine that cannot seek to any key up to the index entry of a block.
type damagedBlock struct {
	kv.KV
	separator string
}

func (d damagedBlock) Range(from, _ []byte, _ bool, _ func(k, v []byte) bool) error {
	if string(from) <= d.separator {
		return &kv.CorruptError{Err: io.ErrUnexpectedEOF}
	}
	return nil
}

func TestSkipDamageKeepsTheNextKey(t *testing.T) {
	t.Parallel()
	for separator, next := range map[string]string{"m\x02": "m\x02\x00", "m\x03": "m\x03\x00\x00", "m\x01\xfe": "m\x01\xff"} {
		w := walker{from: damagedBlock{separator: separator}}
		if at, err := w.skipDamage([]byte("m\x01\x10"), []byte("n"), true); err != nil || string(at) <= separator || string(at) > next {
			t.Errorf("resumes at %q (%v), want a key above %q, and at most %q", at, err, separator, next)
		}
	}
}
