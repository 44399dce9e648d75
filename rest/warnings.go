package rest

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/errinfo"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Warn returns a response with as many of the messages as fit.
func Warn(messages []string) *apitypes.Warnings {
	var encoded []string
	room := headerRoom
	for _, m := range messages {
		text := strings.ReplaceAll(url.PathEscape(m), "%20", " ")
		if room -= len(text); room < 0 {
			encoded = append(encoded, "further warnings are in the log")
			break
		}
		encoded = append(encoded, text)
	}
	return &apitypes.Warnings{Warnings: strings.Join(encoded, ",")}
}

// headerRoom is what a list may take of the 4 KiB that proxies allow for headers.
const headerRoom = 2500

// invalidHeader has the percent-encoded path of a setting that an error is about, so that a form can mark it.
const invalidHeader = "Linnet-Invalid-Setting"

// Invalid returns the response to settings that are not valid.
func Invalid(err error) error {
	header, room := http.Header{}, headerRoom
	for _, e := range errinfo.All[errinfo.Setting](err) {
		path, _ := e.Setting()
		path = url.PathEscape(path)
		if room -= len(invalidHeader) + len(path); room >= 0 && path != "" {
			header.Add(invalidHeader, path)
		}
	}
	return huma.ErrorWithHeaders(huma.Error422UnprocessableEntity(err.Error()), header)
}
