package source

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

var (
	errEncoding = errors.New("unsupported Content-Encoding; send the body uncompressed or with gzip")
	errGzip     = errors.New("Content-Encoding is gzip, but the body is not valid gzip")
)

// decompress undoes the Content-Encoding of a body (RFC 9110, section 8.4). On error it also returns the HTTP
// status to respond with.
func (rc *Receiver) decompress(header http.Header, body []byte, memory *requestMemory) (_ []byte, status int, err error) {
	switch strings.ToLower(strings.Join(header.Values("Content-Encoding"), ",")) {
	case "", "identity", "utf-8": // some senders put the character set here
		return body, 0, nil
	case "gzip", "x-gzip":
	default:
		return nil, http.StatusUnsupportedMediaType, errEncoding
	}
	r, err := gzip.NewReader(bytes.NewReader(body))
	if err == nil {
		body, err = memory.readAll(http.MaxBytesReader(nil, r, rc.maximum))
	}
	if errors.Is(err, errBusy) {
		return nil, http.StatusServiceUnavailable, err
	}
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, http.StatusRequestEntityTooLarge, fmt.Errorf("the decompressed body exceeds maximum_size (%d bytes)", rc.maximum)
	} else if err != nil {
		return nil, http.StatusBadRequest, errGzip
	}
	return body, 0, nil
}
