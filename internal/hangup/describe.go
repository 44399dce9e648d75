package hangup

import (
	"errors"
	"io"
	"syscall"
)

// Describe returns the text for operators of the error that ended a client's connection.
func Describe(err error) string {
	switch {
	case errors.Is(err, io.EOF):
		return "the client closed the connection without DISCONNECT"
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "the connection was lost"
	}
	return err.Error()
}
