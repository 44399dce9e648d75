package config

import (
	"cmp"
	"fmt"
	"strings"
)

// Text formats the lists for a terminal, with at most limit entries of each. It is "" if they are empty.
func (d Drift) Text(limit int) string {
	var b strings.Builder
	section := func(title, format string, list []Difference) {
		if len(list) > 0 {
			b.WriteString(title + "\n")
		}
		for _, e := range list[:min(limit, len(list))] {
			line := e.name() + ": " + fmt.Sprintf(format, cmp.Or(e.RunTime, "(not set)"), cmp.Or(e.File, "(not set)"))
			b.WriteString("  " + printable(line) + "\n")
		}
		if len(list) > limit {
			fmt.Fprintf(&b, "  and %d more; see linnet config diff\n", len(list)-limit)
		}
	}
	section("Differences from the deployed files:", "%s in effect, %s in the files", d.Differences)
	section("Run-time changes that the files override:", "was %s, now %s", d.Overridden)
	return b.String()
}

func (d *Difference) name() string {
	name := strings.TrimSpace(d.ID + " " + d.Field)
	if d.Path != "" {
		name += " (" + d.Path + ")"
	}
	return name
}
