package rest

import (
	"net/http"
	"strings"

	"github.com/klauspost/compress/gzhttp"
)

// compressed gzips the responses of next for clients that accept it. It skips event streams, because each
// compressor would hold a megabyte for the life of its stream. It also skips responses to changes, because
// one of them contains a new API key.
func compressed(next http.Handler) (http.Handler, error) {
	wrap, err := gzhttp.NewWrapper(gzhttp.EnableZstd(false), gzhttp.ContentTypeFilter(func(kind string) bool {
		return strings.Contains(kind, "json") || strings.Contains(kind, "yaml")
	}))
	if err != nil {
		return nil, err
	}
	gzipped := wrap(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && isV1Path(r.URL.Path) && r.Header.Get("Upgrade") == "" {
			gzipped(w, r)
			return
		}
		next.ServeHTTP(w, r)
	}), nil
}
