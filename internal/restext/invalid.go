package restext

import (
	"net/http"
	"net/url"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/errinfo"
)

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
