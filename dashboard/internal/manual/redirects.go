package manual

import (
	_ "embed"
	"strings"
)

//go:embed redirects.txt
var redirectTable string

// Redirects returns the new address of each section that has left the page, by its former anchor. A server
// never sees an anchor, so the page has a link with that anchor, which manual.js follows.
func (p *page) Redirects() map[string]string {
	moved := map[string]string{}
	for line := range strings.Lines(redirectTable) {
		if rest, ok := strings.CutPrefix(line, p.Name+"#"); ok {
			anchor, to, _ := strings.Cut(strings.TrimSpace(rest), " ")
			moved[anchor] = to
		}
	}
	return moved
}
