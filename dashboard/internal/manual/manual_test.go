package manual

import (
	"html"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/linnetmq/linnet/docs"
)

var (
	address = regexp.MustCompile(` (?:href|src)="([^"]*)"`)
	name    = regexp.MustCompile(` id="([^"]*)"`)
)

var built = sync.OnceValues(func() (map[string][]byte, error) { return Files(os.DirFS("../../static")) })

func made(t *testing.T) map[string][]byte {
	t.Helper()
	files, err := built()
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// Each link leads to a file of the site and, where it names one, a place in it, or to a
// file of the repository. No place has the name of another.
func TestLinks(t *testing.T) {
	t.Parallel()
	files := made(t)
	places := map[string]bool{}
	for file, text := range files {
		places[file] = true
		if path.Ext(file) != ".html" {
			continue
		}
		for _, id := range name.FindAllStringSubmatch(string(text), -1) {
			place := file + "#" + html.UnescapeString(id[1])
			if places[place] {
				t.Errorf("%s is there twice", place)
			}
			places[place] = true
		}
	}
	for file, text := range files {
		if path.Ext(file) != ".html" {
			continue
		}
		for _, found := range address.FindAllStringSubmatch(string(text), -1) {
			to, err := url.Parse(html.UnescapeString(found[1]))
			if err != nil {
				t.Errorf("%s: %v", file, err)
				continue
			}
			fragment := to.Fragment
			to.Fragment = ""
			if source, ours := strings.CutPrefix(to.String(), repository); ours {
				if _, err := os.Stat("../../../" + source); err != nil {
					t.Errorf("%s: %v", file, err)
				}
				continue
			}
			if to.IsAbs() {
				continue
			}
			if to.Path == "" {
				to.Path = file
			}
			if !places[strings.TrimSuffix(to.Path+"#"+fragment, "#")] {
				t.Errorf("%s has a link to %s, which is not there", file, found[1])
			}
		}
	}
}

// The navigation has every page, and each one once.
func TestEveryPageIsListed(t *testing.T) {
	t.Parallel()
	start := string(made(t)["index.html"])
	navigation := start[strings.Index(start, "<nav"):strings.Index(start, "</nav>")]
	sources := map[string]string{}
	err := fs.WalkDir(docs.Files, ".", func(source string, _ fs.DirEntry, err error) error {
		if path.Ext(source) != ".md" || source == "README.md" {
			return err
		}
		page := path.Base(strings.TrimSuffix(strings.TrimSuffix(source, ".md"), "/README")) + ".html"
		if other, taken := sources[page]; taken {
			t.Errorf("%s and %s are both served as %s", other, source, page)
		}
		sources[page] = source
		if n := strings.Count(navigation, `"`+page+`"`); n != 1 {
			t.Errorf("docs/README.md lists %s %d times, want once", source, n)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestPage(t *testing.T) {
	t.Parallel()
	files, err := build(fstest.MapFS{
		"README.md": {Data: []byte("# All\n\n## First\n\n- [Short](a.md): about it\n- [Keys](reference/configuration-reference.md)\n")},
		"a.md": {Data: []byte("# A & B\n\n<!-- test:run -->\n<script>alert(1)</script>\n\n## The `x` of <b>\n\n[a.md](a.md), [keys](reference/configuration-reference.md#queues), [code](../mqtt/a.go), " +
			"[else](https://example.com), [evil](javascript:alert(1))\n\n```sh\n<i>\n```\n\n| code | n |\n| --- | --: |\n| `<u> has failed` | 1 |\n\n## The x of b\n")},
		"reference/configuration-reference.md": {Data: []byte("# Keys\n\n## queues\n\n| key | meaning |\n| --- | --- |\n| `policy` | what is dropped |\n")},
	}, fstest.MapFS{"style.css": {}, "icon.svg": {}})
	if err != nil {
		t.Fatal(err)
	}
	for file, wants := range map[string][]string{
		"a.html": {
			"<title>A &amp; B · Linnet</title>", `<h2 id="the-x-of-b">The <code>x</code> of `, `<h2 id="the-x-of-b-1">`, `<a href="a.html">Short</a>`, `<a href="configuration-reference.html#queues">keys</a>`,
			`<a href="` + repository + `mqtt/a.go">code</a>`, `<a href="https://example.com">else</a>`, `<a href="">evil</a>`, "&lt;i&gt;", `<td align="right">`,
			`<tr id="u-has-failed">`, `<a rel="next" href="configuration-reference.html">`, `aria-current="page">Short</a>`,
		},
		"search.js": {`"a.html#u-has-failed","\u003cu\u003e has failed","Short","1"`, `"configuration-reference.html#queues.policy","queues.policy","Keys","what is dropped"`},
	} {
		for _, want := range wants {
			if !strings.Contains(string(files[file]), want) {
				t.Errorf("%s lacks %s:\n%s", file, want, files[file])
			}
		}
	}
	for _, markup := range []string{"<b>", "<i>", "<u>", "<script>alert", "<!-- test", "javascript:"} {
		if strings.Contains(string(files["a.html"]), markup) {
			t.Errorf("the page has %s", markup)
		}
	}
}
