package config

import "strings"

// MembersRemoved is the answer to every setting, flag and command of members, which releases up to 0.8 had. Ignoring
// them would silently split one broker into several.
const MembersRemoved = `members were removed in 0.9. Under 0.8, run "linnet members leave" on all members but one, and delete the members ` +
	"section, variables and flags; then upgrade. A broker that was never a member only needs them deleted. For availability, convert the " +
	"broker to a cluster; for capacity, see docs/scale/beyond-one-cluster.md. See docs/migrate/upgrade.md"

const membersSection = "members"

func isMembersVariable(name string) bool {
	return strings.HasPrefix(name+"_", envPrefix+strings.ToUpper(membersSection)+"_")
}
