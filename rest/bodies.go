package rest

import (
	"bytes"
	"fmt"

	"github.com/linnetmq/linnet/internal/textfile"
)

// maximumValues limits the JSON values in a request body: strings, numbers, objects and arrays. Each one
// takes a few hundred bytes of memory before it is even validated.
const maximumValues = 200_000

// checkBody rejects a body with invalid characters, which encoding/json would silently replace, or with too
// many values. It returns the body without a byte order mark.
func checkBody(body []byte) ([]byte, error) {
	text, err := textfile.Decode("request", body)
	if err == nil && tooManyValues(text) {
		err = fmt.Errorf("the body has more than %d values; split it into several requests", maximumValues)
	}
	return text, err
}

// tooManyValues reports whether a JSON document exceeds maximumValues. It counts the characters that precede
// a value.
func tooManyValues(text []byte) bool {
	n := 1
	for i := 0; i < len(text) && n <= maximumValues; i++ {
		switch text[i] {
		case ',', '[', '{':
			n++
		case '"':
			i += stringSize(text[i+1:])
		}
	}
	return n > maximumValues
}

// stringSize returns the length of the JSON string that starts just before b, including its closing quote.
func stringSize(b []byte) int {
	size := 0
	for {
		end := bytes.IndexByte(b[size:], '"')
		if end < 0 {
			return len(b)
		}
		size += end + 1
		escapes := 0
		for i := size - 2; i >= 0 && b[i] == '\\'; i-- {
			escapes++
		}
		if escapes%2 == 0 {
			return size
		}
	}
}
