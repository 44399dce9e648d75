package rest

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"
)

// editable provides optimistic concurrency control for a resource. A read returns an ETag, and a change with
// If-Match is rejected if the ETag is out of date (RFC 9110, 13.1.1).
type editable struct {
	// version returns a string that changes whenever the resource does, or "" if the resource does not exist.
	// It must not contain quotes, commas or spaces. An error that is not a huma.StatusError is converted by
	// problemOf.
	version func(huma.Context) (string, error)
	// concurrent lets changes without If-Match run at the same time.
	concurrent bool

	mu sync.RWMutex // held from the comparison until the change is made
}

// versionOf derives a version from the JSON encoding of v.
func versionOf(v any) (string, error) {
	text, err := json.Marshal(v)
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8]), err
}

// describe documents the ETag or If-Match header of an operation, and adds the middleware that implements it.
func (e *editable) describe(a huma.API, op *huma.Operation) {
	text := &huma.Schema{Type: huma.TypeString}
	serve := e.read
	if op.Method == http.MethodGet {
		op.Responses = map[string]*huma.Response{"200": {
			Description: "OK", Headers: map[string]*huma.Param{"ETag": {Description: "The value to send in If-Match when changing the resource.", Schema: text}},
		}}
	} else {
		serve = e.change
		op.Errors = append(op.Errors, http.StatusPreconditionFailed)
		op.Parameters = append(op.Parameters, &huma.Param{
			Name: "If-Match", In: "header", Schema: text,
			Description: "The ETag from an earlier read. If the resource has changed since then, the request fails with 412 and has no effect.",
		})
	}
	op.Middlewares = append(op.Middlewares, func(ctx huma.Context, next func(huma.Context)) {
		if err := serve(ctx, next); err != nil {
			writeProblem(a, ctx, err)
		}
	})
}

// read gets the version before the content, so that an ETag is never newer than its response.
func (e *editable) read(ctx huma.Context, next func(huma.Context)) error {
	if version, err := e.version(ctx); err == nil && version != "" { // otherwise the operation reports the error
		ctx.SetHeader("ETag", `"`+version+`"`)
	}
	next(ctx)
	return nil
}

func (e *editable) change(ctx huma.Context, next func(huma.Context)) error {
	tags, lock := ctx.Header("If-Match"), sync.Locker(&e.mu)
	if tags == "" && e.concurrent {
		lock = e.mu.RLocker()
	}
	lock.Lock()
	defer lock.Unlock()
	if tags != "" {
		version, err := e.version(ctx)
		switch {
		case err != nil:
			return err
		case version == "":
			return huma.Error412PreconditionFailed("the resource does not exist or was deleted after you read it")
		case !etagMatches(tags, version):
			return huma.Error412PreconditionFailed("the resource was modified after you read it; reload it and repeat your change")
		}
	}
	next(ctx)
	return nil
}

// etagMatches reports whether an If-Match header contains a version. Weak tags match too, because compressing
// proxies turn ours into weak ones.
func etagMatches(tags, version string) bool {
	for tag := range strings.SplitSeq(tags, ",") {
		tag = strings.TrimSpace(tag)
		if tag == "*" || strings.Trim(strings.TrimPrefix(tag, "W/"), `"`) == version {
			return true
		}
	}
	return false
}
