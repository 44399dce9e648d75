package manual

import (
	"html"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark/ast"
	table "github.com/yuin/goldmark/extension/ast"
)

// searchEntry holds a URL, a title, the title of the page, the text, the kind of entry, and the text of the links to it.
// It is an array to keep the JSON small, since there are about a thousand entries.
type searchEntry [6]string

// optionsPage is the configuration reference. Its headings are the paths of the options under them.
const optionsPage = "reference/configuration-reference.md"

// index adds the sections of a page to the search index. It also adds each table row, because readers search
// by name for options, flags, log lines and Reason Codes.
func (s *site) index(p *page, doc ast.Node, source []byte, ids anchors) {
	section := searchEntry{p.Name, p.Short, "", "", kindOf(p)}
	for n := doc.FirstChild(); n != nil; n = n.NextSibling() {
		switch n := n.(type) {
		case *ast.Heading:
			title := s.plain(n, source)
			if n.Level == 1 {
				p.Title = title
				section[3] = title
				continue
			}
			s.entries = append(s.entries, section)
			id, _ := n.AttributeString("id")
			name, _ := id.([]byte)
			section = searchEntry{p.Name + "#" + string(name), title, p.Short, "", kindOf(p)}
			if n.Level == 2 {
				p.Sections = append(p.Sections, heading{string(name), title})
			}
		case *table.Table:
			if p.source == optionsPage && section[0] == p.Name || strings.HasPrefix(p.source, "benchmarks/") {
				continue // skip the summary of all options, and benchmark results
			}
			for cell := n.FirstChild().FirstChild(); cell != nil; cell = cell.NextSibling() { // the column names describe the section
				section[3] += " " + s.plain(cell, source)
			}
			for row := n.FirstChild().NextSibling(); row != nil; row = row.NextSibling() {
				s.indexRow(p, &section, row, source, ids)
			}
		default:
			section[3] += " " + s.plain(n, source)
		}
	}
	s.entries = append(s.entries, section)
}

// indexRow indexes a row by its first cell, and gives it an anchor.
func (s *site) indexRow(p *page, section *searchEntry, row ast.Node, source []byte, ids anchors) {
	name := s.plain(row.FirstChild(), source)
	var rest []string
	for cell := row.FirstChild().NextSibling(); cell != nil; cell = cell.NextSibling() {
		rest = append(rest, s.plain(cell, source))
	}
	text := strings.Join(rest, " · ")
	if name == "" {
		section[3] += " " + text
		return
	}
	var id string
	if p.source == optionsPage {
		if section[1] != "Top-level settings" {
			name = section[1] + "." + name
		}
		id = name
	} else {
		id = string(ids.Generate([]byte(name), row.Kind()))
	}
	row.SetAttributeString("id", []byte(id))
	s.entries = append(s.entries, searchEntry{p.Name + "#" + id, name, p.Short, text, "row"})
}

// kindOf returns the directory of a page, such as "guides".
func kindOf(p *page) string { return path.Dir(p.source) }

var internalLink = regexp.MustCompile(`<a href="([\w-]+\.html[^"]*)">([^<]+)</a>`)

// indexLinks adds to each entry what other pages call it, which is often closer to a reader's words than its heading.
func (s *site) indexLinks() {
	names := map[string][]string{}
	for _, p := range s.pages {
		for _, link := range internalLink.FindAllStringSubmatch(string(p.HTML), -1) {
			if name := html.UnescapeString(link[2]); !slices.Contains(names[link[1]], name) {
				names[link[1]] = append(names[link[1]], name)
			}
		}
	}
	for i := range s.entries {
		s.entries[i][5] = strings.Join(names[s.entries[i][0]], " ")
	}
}
