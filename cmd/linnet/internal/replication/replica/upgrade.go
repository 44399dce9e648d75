package replica

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/rest"
)

// Up to release 0.4, each node serves with its own settings, and the upgrade commits those of one node. The leader is
// upgraded last, so only the commands can stop an operator in time. They depend on the status of that release, which has
// the differences only as text.

var differencePattern = regexp.MustCompile(fmt.Sprintf(cluster.DifferenceFormat, `(\S+)`, `([a-z_, ]+)`))

// AccessConflictRemedy explains the results of AccessConflicts.
const AccessConflictRemedy = "the upgrade would apply one node's settings to all, including addresses such as access.http.url; first make these sections and " +
	"their files identical on all data nodes, with url_file for an address that must differ, and restart the nodes without upgrading them"

// AccessConflicts describes the differences between nodes with which an upgrade would change who can connect.
func AccessConflicts(s *rest.ClusterState) []string {
	return UncommittedDifferences(s, "access", "tenants")
}

// UncommittedDifferences describes how the nodes differ in the given sections, if the status is that of release 0.4.
func UncommittedDifferences(s *rest.ClusterState, sections ...string) (all []string) {
	if !slices.ContainsFunc(s.Machines, func(m rest.ClusterMachine) bool {
		return m.Address == s.Machine && legacyRelease.MatchString(m.Release)
	}) {
		return nil
	}
	for i := range s.Machines {
		m := &s.Machines[i]
		for _, match := range differencePattern.FindAllStringSubmatch(strings.Join(m.Problems, ";"), -1) {
			for section := range strings.SplitSeq(match[2], ", ") {
				if slices.Contains(sections, section) {
					all = append(all, fmt.Sprintf("%s differs between %s and %s", section, min(m.Address, match[1]), max(m.Address, match[1])))
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
