package apitypes

import (
	"net/http"
	"net/url"
	"strings"
)

// WarningHeader reports that a successful change may not have the intended effect. Its value is a comma-separated list
// of percent-encoded messages, because they contain users' text.
const WarningHeader = "Linnet-Warning"

// Warnings is a response without a body.
type Warnings struct {
	Warnings string `header:"Linnet-Warning" doc:"Why the change may not have the intended effect, as a comma-separated list of percent-encoded messages."`
}

// WarningsIn returns the messages of a response.
func WarningsIn(header http.Header) (messages []string) {
	for text := range strings.SplitSeq(header.Get(WarningHeader), ",") {
		if m, err := url.PathUnescape(text); err == nil && m != "" {
			messages = append(messages, m)
		}
	}
	return messages
}

// ConfirmHeader, with the value ConfirmLockouts, says that a person can be asked. A change that would lock devices out then
// fails with status 428, where it otherwise succeeds with a warning. Earlier releases ignore a header, unlike a query parameter.
const (
	ConfirmHeader   = "Linnet-Confirm"
	ConfirmLockouts = "lockouts"
)

// Interactive is the part of a request that has ConfirmHeader.
type Interactive struct {
	Confirm string `header:"Linnet-Confirm" doc:"With the value lockouts, a change that would lock devices out fails with status 428. Otherwise it succeeds with a warning."`
}

// ConfirmsLockouts reports whether the sender wants to be asked.
func (i Interactive) ConfirmsLockouts() bool { return i.Confirm == ConfirmLockouts }

// CodeHeader identifies an error whose status is ambiguous.
const CodeHeader = "Linnet-Error-Code"

// CodeUnknownPath means that the route does not exist or is turned off, as opposed to the object that it names.
const CodeUnknownPath = "unknown_path"
