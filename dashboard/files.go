package dashboard

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzhttp"

	"github.com/linnetmq/linnet/dashboard/internal/manual"
)

//go:embed static
var static embed.FS

// filesPath is the URL prefix of the files in static/. Its index.html is served at /.
const filesPath = "/dashboard/"

// policy is the dashboard's Content-Security-Policy. It allows only the dashboard's own scripts and styles,
// and payloads displayed as images. Trusted Types prevent strings from being parsed as markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"form-action 'none'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// manualPath is the URL prefix of the manual. Like the static files, it needs no login, because it contains
// no data about the broker.
const manualPath = "/docs/"

// manualFiles renders the manual on first use.
var manualFiles = sync.OnceValues(func() (map[string][]byte, error) {
	assets, err := fs.Sub(static, "static")
	if err != nil {
		return nil, err
	}
	return manual.Files(assets)
})

// lookupFile returns the name and content of the file for a URL path. The content is nil if there is no such
// file.
func lookupFile(path string) (name string, text []byte, err error) {
	if rest, is := strings.CutPrefix(path, manualPath); is {
		files, err := manualFiles()
		name = cmp.Or(rest, "index.html")
		return name, files[name], err
	}
	name = "static/index.html"
	if rest, is := strings.CutPrefix(path, filesPath); is {
		name = "static/" + rest
	}
	if info, err := fs.Stat(static, name); err != nil || info.IsDir() {
		return name, nil, nil // there is no such file
	}
	text, err = static.ReadFile(name)
	return name, text, err
}

// serveFile serves a file of the dashboard or the manual, compressed if the browser accepts that.
var serveFile = gzhttp.GzipHandler(http.HandlerFunc(servePlainFile))

func servePlainFile(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		writeProblem(w, http.StatusMethodNotAllowed, "method not allowed; this path supports GET and HEAD")
		return
	}
	if to := manualRedirect(r.URL.Path); to != "" {
		w.Header().Set("Location", to) // relative, like all paths of the dashboard
		w.WriteHeader(http.StatusFound)
		return
	}
	name, text, err := lookupFile(r.URL.Path)
	switch {
	case err != nil:
		writeProblem(w, http.StatusInternalServerError, err.Error())
		return
	case text == nil:
		writeProblem(w, http.StatusNotFound, "file not found")
		return
	}
	sum := sha256.Sum256(text)
	header := w.Header()
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	header.Set("Cache-Control", "no-cache")                   // revalidate on every request
	header.Set("ETag", `W/"`+hex.EncodeToString(sum[:8])+`"`) // weak, because it is the same for every content encoding
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(text))
}

// manualRedirect returns the redirect target for a path in the form that messages cite, such as
// docs/scale/cluster.md, or the same without the directory. It returns "" for other paths.
func manualRedirect(path string) string {
	if path+"/" == manualPath {
		return "docs/"
	}
	source, is := strings.CutSuffix(strings.TrimPrefix(path, manualPath), ".md")
	if !is {
		return ""
	}
	up := ""
	if _, name, nested := strings.Cut(source, "/"); nested { //arch:ok not a topic
		up, source = "../", name
	}
	page := source + ".html"
	if files, err := manualFiles(); err != nil || files[page] == nil {
		return ""
	}
	return up + page
}
