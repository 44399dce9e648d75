package crash

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// configModel predicts the effective configuration of a site from the rules in the manual.
type configModel struct {
	*configSite
	random *rand.Rand
	last   int // the latest value

	original, committed map[string]settings // by file
	stored              settings            // 0 hides an entry of the file
	identities          settings            // users, bans and keys
	disk                map[*configNode]map[string]*modelFile
	pending             bool // the site applies the last step in the background
}

type modelFile struct {
	values  settings
	isNew   bool // it has not been committed since it was written
	started bool // the node has started with it
}

func newConfigModel(s *configSite, seed uint64) *configModel {
	m := &configModel{
		configSite: s, random: rand.New(rand.NewPCG(seed, 0)), last: firstValue,
		stored: settings{}, identities: settings{}, disk: map[*configNode]map[string]*modelFile{},
	}
	m.original = map[string]settings{yamlFile: {"rules/a": m.next(), "limits.maximum_clients": m.next()}, aclFile: {aclFile: m.next()}}
	m.committed = maps.Clone(m.original)
	for _, n := range s.nodes {
		m.disk[n] = map[string]*modelFile{yamlFile: {}, aclFile: {}}
		m.deploy(n, m.original)
	}
	return m
}

func (m *configModel) next() int { m.last++; return m.last }

func (m *configModel) anyNode() *configNode { return m.nodes[m.random.IntN(len(m.nodes))] }

func (m *configModel) anyOf(all ...string) string { return all[m.random.IntN(len(all))] }

// changed returns a copy in which a key has a value, or is missing if that is 0.
func (s settings) changed(key string, v int) settings {
	s = maps.Clone(s)
	if s[key] = v; v == 0 {
		delete(s, key)
	}
	return s
}

// edited returns a content that no file has had before.
func (m *configModel) edited(file string, values settings) settings {
	if file == aclFile {
		return settings{aclFile: m.next()}
	}
	return values.changed(m.anyOf(configKeys...), 0).changed(m.anyOf(configKeys...), m.next())
}

func (m *configModel) save(n *configNode, file string, values settings) {
	m.write(n, file, m.render(file, values))
	if f := m.disk[n][file]; !maps.Equal(f.values, values) {
		*f = modelFile{values: values, isNew: !maps.Equal(values, m.committed[file])}
	}
}

func (m *configModel) commit(file string, values settings) {
	maps.DeleteFunc(m.stored, func(key string, v int) bool {
		old := m.committed[file][key]
		staysDeleted := v == 0 && old != 0 && values[key] != 0
		return values[key] != old && !staysDeleted
	})
	m.committed[file] = values
	for _, files := range m.disk {
		files[file].isNew = files[file].isNew && !maps.Equal(files[file].values, values)
	}
}

// deploy kills a node, and starts it with the given files, if any.
func (m *configModel) deploy(n *configNode, files map[string]settings) {
	m.must(n.End())
	for file, values := range files {
		m.save(n, file, values)
	}
	m.must(n.launch())
	for file, own := range m.disk[n] {
		own.started = true
		votes := 0
		for _, files := range m.disk {
			if f := files[file]; f.isNew && f.started && maps.Equal(f.values, own.values) {
				votes++
			}
		}
		if votes > len(m.nodes)/2 {
			m.commit(file, own.values)
			m.pending = true
		}
	}
}

func (m *configModel) reload(n *configNode) {
	m.call(n, http.MethodPost, "reload", nil)
	for file, f := range m.disk[n] {
		if f.isNew {
			m.commit(file, f.values)
		}
	}
}

// catchUp gives a node the committed files. The order of a merged list may differ, so it overrides.
func (m *configModel) catchUp(n *configNode) {
	for file, values := range m.committed {
		m.save(n, file, values)
	}
	m.call(n, http.MethodPost, "reload?override=true", nil)
}

// editAndReload edits a file that may have missed commits. If that cannot be merged, it starts again from the current files.
func (m *configModel) editAndReload(n *configNode, file string) {
	before, merged := m.disk[n][file].values, m.committed[file]
	after := m.edited(file, before)
	conflicts := file == aclFile && !maps.Equal(before, merged)
	for _, key := range append([]string{aclFile}, configKeys...) {
		if before[key] != after[key] {
			editsEntry := strings.Contains(key, "/") && before[key] != 0 && after[key] != 0
			conflicts = conflicts || editsEntry && merged[key] == 0
			merged = merged.changed(key, after[key])
		}
	}
	m.save(n, file, after)
	if m.disk[n][file].isNew = false; conflicts {
		m.refused(n, "reload", nil, "--override")
		m.catchUp(n)
		m.editAndReload(n, file)
		return
	}
	m.reload(n)
	m.commit(file, merged)
}

func (m *configModel) change(key string, v int) {
	m.set(m.anyNode(), key, v)
	m.stored[key] = v
}

func (m *configModel) changeIdentity(key string) {
	m.identities = m.identities.changed(key, 1-m.identities[key])
	m.set(m.anyNode(), key, m.identities[key])
}

var configVersion = regexp.MustCompile(`(?m)^linnet_cluster_config_version .*`)

// verify compares the site with the model, and waits until all nodes have the same version.
func (m *configModel) verify() {
	m.t.Helper()
	m.awaitReady()
	want, n := maps.Clone(m.committed[yamlFile]), m.anyNode()
	maps.Copy(want, m.identities)
	for key, v := range m.stored {
		want = want.changed(key, v)
	}
	compare := func() error {
		if got := m.observe(n); !maps.Equal(got, want) {
			return fmt.Errorf("in effect: %v\nthe model: %v", got, want)
		}
		return nil
	}
	if m.pending {
		m.eventually(compare)
	}
	m.pending = false
	m.must(compare())
	m.eventually(func() error { return m.hasACL(n, m.committed[aclFile][aclFile]) })
	m.eventually(func() error {
		versions := map[string]bool{}
		for _, n := range m.nodes {
			_, text := m.call(n, http.MethodGet, "/metrics?scope=node", nil)
			versions[configVersion.FindString(text)] = true
		}
		if len(versions) > 1 {
			return fmt.Errorf("the nodes have different versions: %v", versions)
		}
		return nil
	})
}

// refused sends invalid input. The response must match the pattern.
func (m *configModel) refused(n *configNode, path string, body any, pattern string) {
	m.eventually(func() error {
		status, text := m.call(n, http.MethodPost, path, body, http.StatusConflict, http.StatusUnprocessableEntity)
		if status/100 == 2 {
			m.must(errors.New("invalid input was accepted"))
		}
		if !regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Errorf("the error does not match %s: %s", pattern, text)
		}
		return nil
	})
	m.verify()
}

func (m *configModel) invalidInput() {
	n := m.anyNode()
	m.catchUp(n)
	m.refused(n, "config/rules", map[string]string{"text": "name: bad\nfilterz: [a]"}, `(rule:2|yaml:\d+):.*filterz`)
	m.write(n, yamlFile, "limitz: {}\n"+m.render(yamlFile, m.edited(yamlFile, settings{})))
	m.refused(n, "reload", nil, `linnet.yaml:1:.*limitz`)
	m.editAndReload(n, yamlFile)
	m.write(n, aclFile, m.render(aclFile, m.edited(aclFile, nil))+"topik read a\n")
	m.refused(n, "reload", nil, `[" ]acl:2`)
	if len(m.nodes) > 1 { // it starts and leads with the committed version
		m.deploy(n, nil)
		m.elect(n)
		m.verify()
	}
	m.editAndReload(n, aclFile)
}

// editOnLeader edits a watched file. It reloads only if an election has come between.
func (m *configModel) editOnLeader() {
	n, values := m.leader(), m.edited(aclFile, nil)
	starts := func() string {
		_, text := m.call(n, http.MethodGet, "/metrics", nil)
		return fmt.Sprint(regexp.MustCompile(`(?m)^linnet_starts_total.*`).FindAllString(text, -1))
	}
	m.catchUp(n)
	before := starts()
	m.save(n, aclFile, values)
	m.eventually(func() error {
		if m.leader() != n || starts() != before {
			m.reload(n)
		}
		return m.hasACL(n, values[aclFile])
	})
	m.commit(aclFile, values)
}

func (m *configModel) rollOut() {
	for _, n := range m.nodes {
		m.catchUp(n)
	}
	files := map[string]settings{yamlFile: m.edited(yamlFile, m.committed[yamlFile]), aclFile: m.edited(aclFile, nil)}
	for _, i := range m.random.Perm(len(m.nodes)) {
		m.deploy(m.nodes[i], files)
		m.verify()
	}
}

func (m *configModel) failOver() {
	n := m.leader()
	m.must(n.End())
	m.awaitReady()
	m.deploy(n, nil)
}

func (m *configModel) killAll() {
	for _, n := range m.nodes {
		m.must(n.End())
	}
	for _, n := range m.nodes {
		m.deploy(n, nil)
	}
}

// redeploy gives one node its unchanged files again, and lets it lead.
func (m *configModel) redeploy() {
	n := m.anyNode()
	m.deploy(n, map[string]settings{yamlFile: m.disk[n][yamlFile].values, aclFile: m.disk[n][aclFile].values})
	m.elect(n)
	m.reload(n)
}

// restore loses all data and the files of the leader, whose configuration file may be outdated, and restores an archive there.
func (m *configModel) restore() {
	m.editAndReload(m.anyNode(), yamlFile)
	n, archive := m.leader(), ""
	m.eventually(func() error {
		archive = filepath.Join(m.t.TempDir(), "backup.tar")
		return m.run(n, "backup", "--output", archive)
	})
	m.set(n, "rules/lost", m.next())
	for _, other := range m.nodes {
		m.must(errors.Join(other.End(), os.RemoveAll(other.Dir)))
		for _, f := range m.disk[other] {
			f.isNew = false
		}
	}
	m.must(errors.Join(os.RemoveAll(n.WorkDir), os.Mkdir(n.WorkDir, 0o700)))
	m.must(m.run(n, "restore", archive, "--config-dir", n.WorkDir))
	m.must(os.Chmod(filepath.Join(n.WorkDir, yamlFile), m.mode))
	for file, f := range m.disk[n] {
		f.values = m.committed[file]
	}
	m.killAll()
}

type configStep struct {
	name string
	do   func()
}

// steps returns one round in random order. It has each disruption once, and some pairs of changes through the API.
func (m *configModel) steps(changes int) []configStep {
	all := []configStep{
		{"edit the configuration file", func() { m.editAndReload(m.anyNode(), yamlFile) }},
		{"edit the ACL", func() { m.editAndReload(m.anyNode(), aclFile) }},
		{"edit the ACL on the leader", m.editOnLeader},
		{"reload", func() { m.reload(m.anyNode()) }},
		{"invalid input", m.invalidInput},
		{"redeploy", m.redeploy},
		{"rolling deployment", m.rollOut},
		{"kill the leader", m.failOver},
		{"kill all", m.killAll},
		{"restore", m.restore},
	}
	for range changes {
		key, identity := m.anyOf(configKeys...), m.anyOf("users/a", "users/b", "bans/a", "bans/b")
		all = append(all, configStep{"set " + key, func() { m.change(key, m.next()) }})
		if strings.Contains(key, "/") && m.random.IntN(2) == 0 {
			all = append(all, configStep{"delete " + key, func() { m.change(key, 0) }})
		} else {
			all = append(all, configStep{"add or delete " + identity, func() { m.changeIdentity(identity) }})
		}
	}
	m.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// A single broker does the same in each run, unlike a cluster with its elections.
func TestConfigurationModel(t *testing.T) {
	t.Parallel()
	runConfigModel(t, "writable", 1, 0o600)
	runConfigModel(t, "read-only", 1, 0o400)
}

// runConfigModel changes the configuration in every way, and compares what is in effect with a model after each
// step. It runs one round, or with LINNET_LONG=1 four rounds for each of three seeds.
func runConfigModel(t *testing.T, name string, size int, mode os.FileMode) {
	need.FullRun(t)
	need.Unix(t, "replacing read-only files")
	seeds, rounds, changes := uint64(1), 1, 3
	if os.Getenv("LINNET_LONG") == "1" {
		seeds, rounds, changes = 3, 4, 10
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(name, " seed ", seed), func(t *testing.T) {
			t.Parallel()
			m := newConfigModel(newConfigSite(t, size, mode), seed)
			m.verify()
			m.changeIdentity("keys/a")
			for range rounds {
				for _, step := range m.steps(changes) {
					t.Log(time.Now().Format(time.TimeOnly), step.name)
					step.do()
					m.verify()
				}
			}
		})
	}
}
