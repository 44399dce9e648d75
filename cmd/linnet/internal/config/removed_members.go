package config

import (
	"strings"

	"go.yaml.in/yaml/v4"
)

// MembersRemoved is the answer to every setting, flag and command of members, which releases up to 0.8 had. Ignoring
// them would silently split one broker into several.
const MembersRemoved = `members were removed in 0.9. Under 0.8, run "linnet members leave" on all members but one, and delete the members ` +
	"section, variables and flags; then upgrade. For availability, convert the " +
	"broker to a cluster; for capacity, see docs/scale/beyond-one-cluster.md. See docs/migrate/upgrade.md"

const membersSection = "members"

// configuresNoMember reports whether a members section has at most the settings that "linnet config default" of
// release 0.8 writes for every broker.
func configuresNoMember(section *yaml.Node) bool {
	if section.Kind != yaml.MappingNode {
		return section.ShortTag() == "!!null"
	}
	for i := 0; i < len(section.Content); i += 2 {
		if name := section.Content[i].Value; name != "refuse_while_away" && name != "queue" {
			return false
		}
	}
	return true
}

func isMembersVariable(name string) bool {
	return strings.HasPrefix(name+"_", envPrefix+strings.ToUpper(membersSection)+"_")
}
