package textfile

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ToUTF8 removes a byte order mark, and converts UTF-16 that has one. Invalid input stays invalid, so that
// Check finds it.
func ToUTF8(raw []byte) []byte {
	if len(raw) == 0 {
		return raw
	}
	text, _, _ := transform.Bytes(newDecoder(), raw) // the decoder accepts any input
	return text
}

// NewReader is like ToUTF8, for a stream.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, newDecoder()) }

// newDecoder is the one place where bytes become text.
func newDecoder() transform.Transformer { return keepInvalid{unicode.BOMOverride(transform.Nop)} }

// keepInvalid turns the U+FFFD that a decoder writes for malformed UTF-16 into invalid UTF-8. Otherwise a
// damaged secret would be accepted with another value.
type keepInvalid struct{ transform.Transformer }

// Transform implements transform.Transformer.
func (k keepInvalid) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = k.Transformer.Transform(dst, src, atEOF)
	text := dst[:nDst]
	if !bytes.HasSuffix(src[:nSrc], text) { // it was converted, not copied
		copy(text, bytes.ReplaceAll(text, []byte("\ufffd"), []byte("\xff\xff\xff")))
	}
	return nDst, nSrc, err
}
