package manual

import (
	"fmt"
	"html"
	"html/template"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"strings"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// repository is the base URL for links to files outside the manual.
const repository = "https://github.com/linnetmq/linnet/blob/main/"

// newMarkdown returns the converter. It drops raw HTML, which the pages use only
// for comments, and writes no style attributes, which the dashboard's
// Content-Security-Policy refuses.
func newMarkdown() goldmark.Markdown {
	return goldmark.New(
		goldmark.WithExtensions(extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))),
		goldmark.WithParserOptions(parser.WithAutoHeadingID()),
	)
}

// parse parses a page, and takes the anchors of its headings from ids.
func (s *site) parse(source []byte, ids anchors) ast.Node {
	return s.markdown.Parser().Parse(text.NewReader(source), parser.WithContext(parser.NewContext(parser.WithIDs(ids))))
}

// render converts a page from Markdown, and adds it to the search index.
func (s *site) render(p *page) error {
	source, err := fs.ReadFile(s.source, p.source)
	if err != nil {
		return fmt.Errorf("%s lists a page that is not there: %w", startPage, err)
	}
	ids := anchors{}
	doc := s.parse(source, ids)
	var comments []ast.Node
	err = ast.Walk(doc, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.HTMLBlock:
			comments = append(comments, n)
		case *ast.Link:
			s.redirect(n, p.source, source)
		case *ast.Image:
			n.Destination = []byte(path.Join(path.Dir(p.source), string(n.Destination)))
		}
		return ast.WalkContinue, nil
	})
	if err != nil {
		return err
	}
	for _, n := range comments {
		n.Parent().RemoveChild(n.Parent(), n)
	}
	s.index(p, doc, source, ids)
	p.HTML = template.HTML(scrollWrappers.Replace(s.html(doc, source))) //nolint:gosec // the converter escapes text
	return nil
}

// scrollWrappers let wide tables and code blocks scroll independently, also by keyboard. Text cannot contain
// these tags, since its angle brackets are escaped.
var scrollWrappers = strings.NewReplacer(
	"<table>", `<div class="table" tabindex="0"><table>`, "</table>", "</table></div>",
	"<pre>", `<pre tabindex="0">`,
)

// redirect points a page's link to the site, or to the repository for files
// outside it. If the link text is a file name, it becomes the page's name.
func (s *site) redirect(link *ast.Link, from string, source []byte) {
	to, err := url.Parse(string(link.Destination))
	if err != nil || to.IsAbs() || to.Path == "" {
		return
	}
	file := path.Join("docs", path.Dir(from), to.Path)
	for _, p := range s.pages {
		if file != "docs/"+p.source {
			continue
		}
		if s.plain(link, source) == path.Base(to.Path) {
			link.RemoveChildren(link)
			link.AppendChild(link, ast.NewString([]byte(p.Short)))
		}
		to.Path = p.Name
		link.Destination = []byte(to.String())
		return
	}
	to.Path = file
	link.Destination = []byte(repository + to.String())
}

// html renders a node. All calls share a buffer, because it is called for every table cell.
func (s *site) html(n ast.Node, source []byte) string {
	var text strings.Builder
	s.buffer.Reset(&text)
	_ = s.markdown.Renderer().Render(s.buffer, source, n) // writing to a Builder cannot fail
	return text.String()
}

var tag = regexp.MustCompile(`<[^>]*>`)

// plain returns the text of a node without its markup, and one space between words.
func (s *site) plain(n ast.Node, source []byte) string {
	return strings.Join(strings.Fields(html.UnescapeString(tag.ReplaceAllString(s.html(n, source), ""))), " ")
}

// anchors generates the same heading anchors as GitHub, so that links work in both places. It counts how
// often each anchor occurs on a page.
type anchors map[string]int

// Generate returns the anchor for a heading.
func (a anchors) Generate(title []byte, _ ast.NodeKind) []byte {
	name := strings.Map(func(r rune) rune {
		switch {
		case unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_':
			return unicode.ToLower(r)
		case r == ' ':
			return '-'
		}
		return -1
	}, string(title))
	a[name]++
	if n := a[name]; n > 1 {
		name = fmt.Sprintf("%s-%d", name, n-1)
	}
	return []byte(name)
}

// Put does nothing, because no heading has an explicit anchor.
func (anchors) Put([]byte) {}
