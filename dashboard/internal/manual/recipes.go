package manual

import (
	"encoding/json"
	"strings"
)

const recipesPage = "reference/rule-recipes.md"

// recipe is an entry of the rule editor's menu.
type recipe struct {
	Group string `json:"group"`
	Title string `json:"title"`
	Text  string `json:"text"`
}

// recipesOf returns the recipes of a page that consist of a single rule, in JSON.
func recipesOf(markdown []byte) ([]byte, error) {
	var all []recipe
	for _, chapter := range strings.Split(strings.ReplaceAll(string(markdown), "\r", ""), "\n## ")[1:] {
		group, _, _ := strings.Cut(chapter, "\n")
		for _, section := range strings.Split(chapter, "\n### ")[1:] {
			title, _, _ := strings.Cut(section, "\n")
			_, text, _ := strings.Cut(section, "```yaml recipe\n- ")
			if text, _, ok := strings.Cut(text, "```"); ok && !strings.Contains(text, "\n- ") {
				all = append(all, recipe{group, title, strings.ReplaceAll(text, "\n  ", "\n")})
			}
		}
	}
	return json.Marshal(all)
}
