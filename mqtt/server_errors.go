package mqtt

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/linnetmq/linnet/packets"
)

// ErrServerClosed is returned by methods of a server that was shut down.
var ErrServerClosed = errors.New("mqtt: server closed")

// protocolErrorf returns an error with a Reason Code for the client, and a description for the client and the
// operator.
func protocolErrorf(code packets.Code, format string, args ...any) error {
	return &packets.Error{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// codeFor maps an error to a Reason Code: the one it carries, or 0x83. No other function does this mapping.
func codeFor(err error) packets.Code {
	if code, ok := errors.AsType[packets.Code](err); ok {
		return code
	}
	return packets.ErrImplementationSpecific
}

// withCode wraps an internal error, such as a hook's, with the Reason Code to send to the client.
func withCode(err error) error {
	if _, ok := errors.AsType[packets.Code](err); ok {
		return err
	}
	return fmt.Errorf("%w: %w", codeFor(err), err)
}

// reasonString returns the Reason String for an error: the detail of a protocol error, or the name of its
// Reason Code. Internal errors are never exposed.
func reasonString(err error) string {
	if pe, ok := errors.AsType[*packets.Error](err); ok && pe.Detail != "" {
		return truncateReason(pe.Detail)
	}
	return codeFor(err).Error()
}

// reasonFor returns the Reason String for an error, or "" if the client has declined Reason Strings.
func (c *Client) reasonFor(err error) string {
	if !c.problemInformation {
		return ""
	}
	return reasonString(err)
}

// maximumReason limits Reason Strings, in bytes, since they may quote client input such as rejected filters.
const maximumReason = 1000

// truncateReason shortens text to maximumReason bytes, at a character boundary.
func truncateReason(text string) string {
	if len(text) <= maximumReason {
		return text
	}
	end := maximumReason
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + "..."
}
