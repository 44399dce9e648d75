package hangup

import (
	"errors"
	"io"

	"github.com/linnetmq/linnet/internal/syserr"
)

// Describe returns the text for operators of the error that ended a client's connection.
func Describe(err error) string {
	switch {
	case errors.Is(err, io.EOF):
		return "the client closed the connection without DISCONNECT"
	case errors.Is(err, syserr.ECONNRESET), errors.Is(err, syserr.EPIPE):
		return "the connection was lost"
	}
	return err.Error()
}
