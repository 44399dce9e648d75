package manual

import (
	"html/template"
	"io/fs"
	"path"
	"strings"

	"github.com/yuin/goldmark/ast"
)

// startPage is the page that lists all others.
const startPage = "README.md"

// page is one page of the manual.
type page struct {
	Name     string // file name in the site
	Short    string // label in the navigation
	Title    string
	Sections []heading
	HTML     template.HTML
	source   string // path of its Markdown file, relative to docs/
}

// heading is a heading on a page.
type heading struct{ ID, Title string }

// group is a section of the navigation.
type group struct {
	Title string
	Pages []*page
}

// contents reads the list of pages from startPage, which has a heading for each group and a list of links
// under it.
func (s *site) contents() error {
	source, err := fs.ReadFile(s.source, startPage)
	if err != nil {
		return err
	}
	s.add(startPage, "The manual")
	for n := s.parse(source, anchors{}).FirstChild(); n != nil; n = n.NextSibling() {
		switch n := n.(type) {
		case *ast.Heading:
			if n.Level == 2 {
				s.Groups = append(s.Groups, group{Title: s.plain(n, source)})
			}
		case *ast.List:
			g := &s.Groups[len(s.Groups)-1]
			for item := n.FirstChild(); item != nil; item = item.NextSibling() {
				if link, ok := item.FirstChild().FirstChild().(*ast.Link); ok {
					g.Pages = append(g.Pages, s.add(string(link.Destination), s.plain(link, source)))
				}
			}
		}
	}
	return nil
}

// add registers a page. All pages are in one directory of the site, so that they can use the same relative
// links to each other and to the style sheet, and keep their address when their source moves.
func (s *site) add(source, short string) *page {
	name := path.Base(strings.TrimSuffix(strings.TrimSuffix(source, ".md"), "/README")) + ".html"
	if source == startPage {
		name = "index.html"
	}
	p := &page{Name: name, Short: short, source: source}
	s.pages = append(s.pages, p)
	return p
}
