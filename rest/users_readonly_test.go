package rest

import (
	"errors"
	"io/fs"
	"net/http"
	"syscall"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/syserr"
)

func TestReadOnlyPasswordFile(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]int{syserr.EROFS: http.StatusConflict, fs.ErrPermission: http.StatusConflict, syscall.EIO: http.StatusInternalServerError} {
		got, ok := errors.AsType[huma.StatusError](problemOfUserChange(&fs.PathError{Op: "open", Path: "users", Err: cause}))
		if !ok || got.GetStatus() != want {
			t.Errorf("%v: got %v, want status %d", cause, got, want)
		}
	}
}
