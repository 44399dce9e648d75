// Package jsonstring reads JSON strings without changing their bytes. encoding/json replaces
// whatever is not UTF-8 with U+FFFD, which would hide from templates and rules that a device
// has sent something else.
package jsonstring

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// AppendUnquoted appends the contents of a JSON string, which includes its quotes (RFC 8259,
// section 7). Bytes that are not UTF-8 are copied. An unpaired surrogate such as \ud800 becomes
// its three-byte encoding, which is not valid UTF-8 either. If the string has an invalid escape
// sequence, nothing is appended.
func AppendUnquoted(dst, quoted []byte) []byte {
	start, rest := len(dst), quoted[1:len(quoted)-1]
	for {
		i := bytes.IndexByte(rest, '\\')
		if i < 0 {
			return append(dst, rest...)
		}
		dst, rest = append(dst, rest[:i]...), rest[i:]
		if len(rest) < 2 {
			return dst[:start]
		}
		if j := strings.IndexByte(`"\/bfnrt`, rest[1]); j >= 0 {
			dst, rest = append(dst, "\"\\/\b\f\n\r\t"[j]), rest[2:]
			continue
		}
		r, ok := codeUnit(rest)
		if !ok {
			return dst[:start]
		}
		rest = rest[escapeLength:]
		low, _ := codeUnit(rest)
		switch pair := utf16.DecodeRune(r, low); {
		case !utf16.IsSurrogate(r):
			dst = utf8.AppendRune(dst, r)
		case pair != utf8.RuneError:
			dst, rest = utf8.AppendRune(dst, pair), rest[escapeLength:]
		default:
			dst = append(dst, 0xed, 0x80|byte(r>>6&0x3f), 0x80|byte(r&0x3f))
		}
	}
}

const escapeLength = len(`\u0000`)

// codeUnit reads the \uXXXX escape sequence that text begins with.
func codeUnit(text []byte) (rune, bool) {
	if len(text) < escapeLength || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text[2:escapeLength]), 16, 16)
	return rune(n), err == nil
}
