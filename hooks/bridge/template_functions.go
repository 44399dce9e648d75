package bridge

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// transform identifies the function in a placeholder like ${base64(payload)}.
type transform int

const (
	noFunction transform = iota
	base64Function
	hexFunction
	truncateFunction
)

var functions = map[string]transform{"base64": base64Function, "hex": hexFunction, "truncate": truncateFunction}

var errTruncate = errors.New("expected a value and a maximum number of characters, for example ${truncate(payload.text, 3000)}")

// parseCall parses the text between "${" and "}", which may be a function call.
func (all Places) parseCall(text string) (p part, err error) {
	open := strings.IndexAny(text, "(.[")
	if open < 0 || text[open] != '(' || !strings.HasSuffix(text, ")") {
		return all.parse(text)
	}
	f, argument := functions[text[:open]], text[open+1:len(text)-1]
	if f == noFunction {
		return p, fmt.Errorf("unknown function %s; the available functions are base64, hex and truncate", text[:open])
	}
	length := 0
	if f == truncateFunction {
		comma := strings.LastIndexByte(argument, ',')
		if length, err = strconv.Atoi(strings.TrimSpace(argument[comma+1:])); comma < 0 || err != nil || length < 1 {
			return p, fmt.Errorf("${%s}: %w", text, errTruncate)
		}
		argument = argument[:comma]
	}
	p, err = all.parse(strings.TrimSpace(argument))
	p.function, p.length = f, length
	return p, err
}

// encodes reports whether the placeholder turns any bytes into ASCII.
func (p *part) encodes() bool { return p.function == base64Function || p.function == hexFunction }

// appendText appends a value after applying the placeholder's function, without escaping it.
func (p *part) appendText(dst []byte, m *Message) []byte {
	switch p.function {
	case noFunction:
	case base64Function:
		return base64.StdEncoding.AppendEncode(dst, p.bytesOf(m))
	case hexFunction:
		return hex.AppendEncode(dst, p.bytesOf(m))
	case truncateFunction:
		return truncate(p.appendArgument(dst, m), len(dst), p.length)
	}
	return p.appendArgument(dst, m)
}

// bytesOf returns the bytes to encode. A whole payload is encoded as it was published, even if it
// has a binary format that templates can decode.
func (p *part) bytesOf(m *Message) []byte {
	if p.field == payloadField {
		return m.undecoded()
	}
	return p.appendArgument(nil, m)
}

// truncate shortens text[start:] to at most length characters. If it cuts, the last one is an ellipsis.
func truncate(text []byte, start, length int) []byte {
	last, end := start, start
	for ; length > 0 && end < len(text); length-- {
		_, size := utf8.DecodeRune(text[end:])
		last, end = end, end+size
	}
	if end == len(text) {
		return text
	}
	return append(text[:last], "…"...)
}
