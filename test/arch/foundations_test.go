package arch

import (
	"strings"
	"testing"
)

// Packages under internal/ are foundations: any package may import them without risking a cycle,
// because they import nothing of this module except each other, packets and topics.
func TestInternalImportsOnlyFoundations(t *testing.T) {
	t.Parallel()
	for _, d := range importRules {
		if !strings.HasPrefix(d.packages, "internal/") {
			continue
		}
		for _, other := range d.may {
			if !strings.HasPrefix(other, "internal/") && other != "packets" && other != "topics" {
				t.Errorf("%s may import %s, so it is not a foundation: move it next to the packages that use it", d.packages, other)
			}
		}
	}
}
