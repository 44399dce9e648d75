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

// ConfirmHeader says that a person can be asked. With ConfirmEffects, a change that has any Effect fails with status 428, until
// the header has the confirmation from that response. With ConfirmLockouts, only one that would lock devices out does.
// Responses have the header with ConfirmEffects, because the commands of release 0.9 otherwise ask before every deletion.
const (
	ConfirmHeader   = "Linnet-Confirm"
	ConfirmEffects  = "effects"
	ConfirmLockouts = "lockouts"
)

// CodeHeader identifies an error whose status is ambiguous.
const CodeHeader = "Linnet-Error-Code"

// CodeUnknownPath means that the route does not exist or is turned off, as opposed to the object that it names.
const CodeUnknownPath = "unknown_path"

// CodeUnconfirmed means that the response lists effects that need a confirmation.
const CodeUnconfirmed = "unconfirmed"

// RetainedDeletedHeader has the number of retained messages that retiring a device has deleted.
const RetainedDeletedHeader = "Linnet-Retained-Deleted"
