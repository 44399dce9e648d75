//go:build !race

package replica

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/need"
)

const aclPart = "access.acl_file"

// values are the users of a password file, or the limits of a configuration. 0 means absent, and no other number is used twice.
type values [3]int

// world is a cluster in the model. It has the settings or a password file, and an ACL. Copies share nothing that is modified.
type world struct {
	*ruleSearch
	entry   *entry
	nodes   [3]modelNode
	leader  int
	last    int    // the latest value
	applied uint64 // the set of values that have been in effect
	history string
}

type modelNode struct {
	file, acl revisions.OwnFile
	started   bool // with the file's content

	// What the operator has done, which the rules refer to.
	edits                values // not committed yet; -1 deletes
	aclEdited, aclMissed bool
	supplied             values // the content of the file
}

type ruleSearch struct {
	name   string // of the part other than the ACL
	size   int
	mutant string
	broken map[int]string // the shortest history that breaks each rule
	texts  map[values]revisions.Revision
}

var (
	modelKeys  = []string{"maximum_clients", "topic_levels", "topic_bytes"}
	modelValue = regexp.MustCompile(`(maximum_clients|topic_levels|topic_bytes): (\d+)`)
)

func (s *ruleSearch) render(v values) revisions.Revision {
	var text []byte
	for i, key := range modelKeys {
		if v[i] > 0 {
			text = fmt.Appendf(text, " %s: %d\n", key, v[i])
		}
	}
	if s.name == revisions.Settings {
		if s.texts[v].Digest == "" {
			cfg, _ := config.Parse("", append([]byte("limits:\n"), text...))
			s.texts[v] = revisions.SettingsOf(cfg)
		}
		return s.texts[v]
	}
	return revisions.Of(append(text, "other: x\n"...))
}

func valuesIn(content []byte) (v values) {
	for _, m := range modelValue.FindAllStringSubmatch(string(content), -1) {
		v[slices.Index(modelKeys, m[1])], _ = strconv.Atoi(m[2])
	}
	return v
}

func (w *world) part() revisions.Part { return w.entry.Parts[w.name] }

func (w *world) require(rule int, holds bool) {
	if !holds && w.broken[rule] == "" {
		w.broken[rule] = w.history
	}
}

// propose commits files of a node, and checks the result against the rules.
func (w *world) propose(n *modelNode, parts map[string]revisions.Proposed) {
	old := w.entry
	for name, f := range parts {
		if empty := len(f.Content) == 0; w.mutant == "release 0.5" && !empty || w.mutant == "accept empty files" && empty {
			f.Base = nil
			parts[name] = f
		}
	}
	next, _, err := old.with(Proposal{Parts: parts})
	if _, hasACL := parts[aclPart]; err != nil && hasACL && w.mutant == "commit files separately" {
		next, _, _ = old.with(Proposal{Parts: map[string]revisions.Proposed{w.name: parts[w.name]}})
	}
	w.entry = next
	before, after := valuesIn(old.Parts[w.name].Content), valuesIn(w.part().Content)
	_, hasACL := parts[aclPart]
	aclChanged, aclEdited := next.Parts[aclPart].Digest != old.Parts[aclPart].Digest, hasACL && n.aclEdited
	if len(n.file.Content) == 0 {
		w.require(4, err != nil && next == old)
		return
	}
	// A password file is never merged, so one that has missed a commit is refused. A refusal changes nothing.
	isOutdated := w.name != revisions.Settings && parts[w.name].Base != nil && parts[w.name].Base.Digest != old.Parts[w.name].Digest
	mustRefuse := aclEdited && n.aclMissed
	w.require(2, (err != nil) == mustRefuse || err != nil && isOutdated)
	if err != nil {
		w.require(3, next == old)
		return
	}
	w.require(3, aclChanged == aclEdited)
	w.require(1, n.edits != values{} || before == after)
	for i, edit := range n.edits {
		isEdited := edit != 0 && after[i] == max(edit, 0)
		w.require(2, after[i] == before[i] || isEdited)
		w.require(3, edit == 0 || isEdited || edit > 0 && w.applied&(1<<edit) != 0)
		w.applied |= 1 << after[i]
	}
	n.edits = values{}
	if aclChanged {
		for i := range w.nodes {
			w.nodes[i].aclMissed = true
		}
		n.aclEdited, n.aclMissed = false, false
	}
}

func (w *world) write(i int, r revisions.Revision) {
	n := &w.nodes[i]
	changed := r.Digest != n.file.Digest
	if len(r.Content) > 0 {
		n.supplied = valuesIn(r.Content)
	}
	n.file, n.started = n.file.Observe(w.name, w.part(), r, w.entry.Version), n.started && !changed
	if changed && i == w.leader { // for the settings, this stands for a reload
		w.propose(n, map[string]revisions.Proposed{w.name: n.file.Edits()})
	}
}

// edit changes one value in the node's file. The value 0 writes the same values again.
func (w *world) edit(i, key, value int) {
	n := &w.nodes[i]
	v := n.supplied
	if value != 0 && v[key] != max(value, 0) {
		v[key] = max(value, 0)
		n.edits[key] = value
	}
	w.write(i, w.render(v))
}

func (w *world) restart(i int) {
	n := &w.nodes[i]
	raw, _ := json.Marshal(n.file)
	n.file, n.started = revisions.OwnFile{}, true
	w.require(1, json.Unmarshal(raw, &n.file) == nil)
}

// restore founds a new cluster from an archive on the leader. The other nodes keep only their files.
func (w *world) restore() {
	archived := w.entry
	w.entry = new(entry).next()
	for name, p := range archived.Parts {
		p.Replaced, p.Oldest = nil, 1
		w.entry.Parts[name] = p
	}
	for i := range w.nodes {
		n, acl := &w.nodes[i], w.entry.Parts[aclPart]
		if i == w.leader || len(n.file.Content) == 0 {
			n.file.Revision = revisions.Revision{Content: w.part().Content, Digest: w.part().Digest}
		}
		*n = modelNode{
			file: revisions.OwnFile{Revision: n.file.Revision}, acl: revisions.OwnFile{Revision: n.acl.Revision}, started: true,
			supplied: valuesIn(n.file.Content), aclMissed: n.acl.Digest != acl.Digest,
		}
	}
}

// poll does what the nodes do in the background.
func (w *world) poll() {
	for round := range 2 * w.size {
		n, votes := &w.nodes[round%w.size], 0
		n.file = n.file.Observe(w.name, w.part(), n.file.Revision, w.entry.Version)
		for j := range w.size {
			if o := &w.nodes[j]; o.started && o.file.Digest == n.file.Digest && w.part().IsNew(o.file.Digest, o.file.Since) {
				votes++
			}
		}
		if n.started && votes > w.size/2 {
			w.propose(n, map[string]revisions.Proposed{w.name: n.file.Deployment(w.part())})
		}
	}
}

// The properties of the list of differences, numbered after the rules.
const (
	listIsExact = 6 + iota
	resetEmptiesList
	resetClearsHistory
)

func (w *world) differences(i int) config.Drift {
	deployed := w.nodes[i].file.Content
	if w.name != revisions.Settings {
		return w.part().Compare(w.name, "users", deployed)
	}
	inEffect, _ := config.Parse("", w.part().Content)
	file, _ := config.Parse("", deployed)
	return inEffect.DriftFrom(file)
}

// checkDifferences knows nothing about merging: a new cluster would have the values of the operator's file.
func (w *world) checkDifferences(i int) {
	n := &w.nodes[i]
	if len(n.file.Content) == 0 { // values cannot describe it
		return
	}
	w.require(listIsExact, (len(w.differences(i).Differences) == 0) == (valuesIn(w.part().Content) == n.supplied))
	after := *w
	after.entry, _, _ = w.entry.with(Proposal{Reset: true, Parts: map[string]revisions.Proposed{w.name: {Revision: n.file.Revision}}})
	for _, other := range w.nodes[:w.size] { // a node may get the same file only after the reset
		late := other.file.Observe(w.name, after.part(), n.file.Revision, after.entry.Version)
		w.require(resetClearsHistory, late.Base.Digest == late.Digest)
	}
	own := &after.nodes[i].file
	*own = own.Observe(w.name, after.part(), own.Revision, after.entry.Version)
	after.entry, _, _ = after.entry.with(Proposal{Parts: map[string]revisions.Proposed{w.name: own.Edits()}}) // a reload
	w.require(resetEmptiesList, after.differences(i).IsEmpty() && valuesIn(after.part().Content) == n.supplied)
}

func (s *ruleSearch) events() map[string]func(*world) {
	all := map[string]func(*world){"restore": (*world).restore, "roll out": func(w *world) {
		w.last++
		for i := w.size - 1; i >= 0; i-- {
			w.edit(i, 0, w.last)
			w.restart(i)
			w.poll()
		}
	}}
	for i := range min(s.size, 2) { // the third node differs from the second only in a majority
		on := func(name string, f func(w *world, n *modelNode)) {
			all[fmt.Sprint(name, " ", i)] = func(w *world) { f(w, &w.nodes[i]) }
		}
		on("edit", func(w *world, _ *modelNode) { w.last++; w.edit(i, 0, w.last) })
		on("delete", func(w *world, _ *modelNode) { w.edit(i, 1, -1) })
		on("restart", func(w *world, _ *modelNode) { w.restart(i) })
		on("redeploy", func(w *world, _ *modelNode) { w.edit(i, 0, 0) })
		on("reload", func(w *world, n *modelNode) {
			w.propose(n, map[string]revisions.Proposed{w.name: n.file.Edits(), aclPart: n.acl.Edits()})
		})
		if s.name == revisions.Settings { // package config has the model of stored changes
			continue
		}
		on("elect", func(w *world, _ *modelNode) { w.leader = i })
		on("empty", func(w *world, _ *modelNode) { w.write(i, revisions.Of([]byte{})) })
		on("edit the ACL", func(w *world, n *modelNode) {
			w.last++
			n.acl, n.aclEdited = n.acl.Observe(aclPart, w.entry.Parts[aclPart], revisions.Of(fmt.Append(nil, w.last)), w.entry.Version), true
			if i == w.leader {
				all[fmt.Sprint("reload ", i)](w)
			}
		})
	}
	if s.mutant != "" { // these suffice
		maps.DeleteFunc(all, func(name string, _ func(*world)) bool {
			return !slices.Contains([]string{"delete 0", "redeploy 0", "edit 1", "edit the ACL 0", "edit the ACL 1", "empty 0", "reload 0", "reload 1"}, name)
		})
	}
	return all
}

// run tries all sequences up to a length, or until the rule stopAt is broken. It returns the number of distinct states.
func (s *ruleSearch) run(length, stopAt int) int {
	s.broken, s.texts = map[int]string{}, map[values]revisions.Revision{}
	n := modelNode{supplied: values{1, 2}, acl: revisions.OwnFile{Revision: revisions.Of([]byte("acl"))}, started: true}
	n.file.Revision = s.render(n.supplied)
	first := world{ruleSearch: s, nodes: [3]modelNode{n, n, n}, last: 2}
	first.entry, _, _ = new(entry).with(Proposal{Parts: map[string]revisions.Proposed{s.name: n.file.Override(0), aclPart: n.acl.Override(0)}})
	first.poll()
	events, seen, level := s.events(), map[string]bool{}, []*world{&first}
	for step := 1; step <= length && s.broken[stopAt] == ""; step++ {
		var next []*world
		for _, name := range slices.Sorted(maps.Keys(events)) {
			for _, from := range level {
				w := *from
				w.history += name + "; "
				events[name](&w)
				w.poll()
				key := w.key()
				if !seen[key] && s.mutant == "" {
					w.checkDifferences(len(seen) % w.size)
				}
				if !seen[key] && step < length {
					next = append(next, &w)
				}
				seen[key] = true
			}
		}
		level = next
	}
	return len(seen)
}

func (w *world) key() string {
	text, _ := json.Marshal(w.entry)
	for i := range w.nodes {
		n := &w.nodes[i]
		for _, f := range []*revisions.OwnFile{&n.file, &n.acl} {
			text = fmt.Appendln(text, f.Digest, f.Since, cmp.Or(f.Base, new(revisions.Revision)).Digest)
		}
		text = fmt.Append(text, n.started, n.supplied, n.edits, n.aclEdited, n.aclMissed)
	}
	return revisions.Digest(fmt.Append(text, w.leader, w.applied))
}

// TestRulesInCluster checks rules 1 to 4 of docs/guides/configuration.md after every short sequence of events.
func TestRulesInCluster(t *testing.T) {
	t.Parallel()
	for _, s := range []ruleSearch{{name: config.GeneralPasswordFile, size: 1}, {name: config.GeneralPasswordFile, size: 3}, {name: revisions.Settings, size: 3}} {
		length := need.Quick(t, 2, need.Size(3, 4))
		if s.size == 1 {
			length++
		}
		if t.Logf("%s, %d nodes: %d states", s.name, s.size, s.run(length, 0)); len(s.broken) > 0 {
			t.Errorf("broken rules: %v", s.broken)
		}
	}
}

func TestRulesInClusterCanFail(t *testing.T) {
	t.Parallel()
	for rule, mutant := range map[int]string{1: "release 0.5", 2: "release 0.5", 3: "commit files separately", 4: "accept empty files"} {
		s := ruleSearch{name: config.GeneralPasswordFile, size: 3, mutant: mutant}
		if s.run(4, rule); s.broken[rule] == "" {
			t.Errorf("%s: rule %d holds", mutant, rule)
		}
		t.Logf("%s breaks rule %d: %s", mutant, rule, s.broken[rule])
	}
}
