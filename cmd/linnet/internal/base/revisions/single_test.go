//go:build !race

package revisions

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/need"
)

// values are the passwords of three users, or a limit and the password and tenant of an account. 0 means absent.
type values [3]int

// broker is a single broker with a writable file, as the operator sees it. Copies share nothing that is modified.
type broker interface {
	// read is a reload or a restart. It returns the next state, the file, which it may rewrite, and what is in effect.
	read(file []byte) (_ broker, _ []byte, _ values, refused bool)
	// callAPI returns the next state and the file.
	callAPI(file []byte, key int, to values) (broker, []byte)
	render(values) []byte
}

// world is the model of docs/concepts/configuration-rules.md for such a broker. Package replica has the one for a cluster.
type world struct {
	broker
	file, accepted, copied []byte // on disk, the last that was not refused, and one that the operator has kept
	deployed, want         values
	saved                  [3]bool // in the file, by the API
	last                   int     // no value is used twice, except by the event that reverts one
	refused                bool
	history                string
}

var modelValue = regexp.MustCompile(`\bv([0-2])x(\d+)|(maximum_clients): (\d+)`)

func valuesIn(content []byte) (v values) {
	for _, m := range modelValue.FindAllStringSubmatch(string(content), -1) {
		key, _ := strconv.Atoi(m[1]) // the limit is 0
		v[key], _ = strconv.Atoi(m[2] + m[4])
	}
	return v
}

func (w *world) next() int { w.last++; return w.last }

func (w *world) isYAML() bool { _, ok := w.broker.(yamlBroker); return ok }

// expect records the edit of a value. The deletion of an account lasts while the file has it.
func (w *world) expect(key, value int) {
	if !w.isYAML() || key == 0 || w.want[1] != 0 {
		w.want[key] = value
	}
}

// replaceFile is rule 2: a deployment changes what differs from the version that the broker had before. Where the API has
// saved a value in the file, that version is the last deployment, and an older copy changes nothing. A password file is always
// compared with the last deployment.
func (w *world) replaceFile(file []byte) {
	next, current := valuesIn(file), valuesIn(w.file)
	if w.isYAML() && w.deployed[1] == 0 { // the account is added again
		w.want[1] = next[1]
	}
	for key, before := range w.deployed {
		if w.isYAML() && !w.saved[key] {
			before = current[key]
		}
		if outdated := w.saved[key] && StampOf(file) != ""; next[key] != before && !outdated {
			w.expect(key, next[key])
		}
	}
	if w.file, w.deployed = file, next; w.isYAML() {
		w.saved = [3]bool{}
	}
}

func (w *world) deploy(key, value int) {
	v := w.deployed
	v[key] = value
	w.replaceFile(w.render(v))
}

func (w *world) editInPlace(key, value int) {
	v := valuesIn(w.file)
	switch stamp := StampOf(w.file); {
	case w.refused, v[key] == value, v[key] == 0 && w.isYAML():
	case stamp == "":
		w.deploy(key, value)
	case w.copied == nil && (w.isYAML() || w.saved[key]):
		w.expect(key, value)
		v[key] = value
		w.file = fmt.Appendf(w.render(v), "%s%s\n", StampPrefix, stamp)
	}
}

func (w *world) changeByAPI(key, value int) {
	isAccount, before := w.isYAML() && key > 0, w.file
	if w.refused || isAccount && w.want[1] == 0 {
		return
	}
	if w.want[key] = value; isAccount && value == 0 {
		w.want[2] = 0
	}
	if w.broker, w.file = w.callAPI(w.file, key, w.want); bytes.Equal(w.file, before) {
		return // it is a stored change
	}
	if w.saved[key] = true; isAccount {
		w.saved[1], w.saved[2] = true, true
	}
}

var events = map[string]func(*world){
	"restart":          func(*world) {},
	"API changes 0":    func(w *world) { w.changeByAPI(0, w.next()) },
	"API changes 2":    func(w *world) { w.changeByAPI(2, w.next()) },
	"API deletes 1":    func(w *world) { w.changeByAPI(1, 0) },
	"redeploy":         func(w *world) { w.deploy(0, w.deployed[0]) },
	"deploy 0":         func(w *world) { w.deploy(0, w.next()) },
	"deploy 1":         func(w *world) { w.deploy(1, w.next()) },
	"edit 0":           func(w *world) { w.editInPlace(0, w.next()) },
	"revert 0 by hand": func(w *world) { w.editInPlace(0, w.deployed[0]) },
	"copy, or deploy the copy": func(w *world) {
		switch {
		case w.copied == nil && StampOf(w.file) != "":
			w.copied = w.file
		case bytes.Equal(w.copied, w.file): // nothing on disk changes, so no broker could tell
		case w.copied != nil && w.isYAML():
			w.replaceFile(w.copied)
		case w.copied != nil && StampOf(w.accepted) != "":
			w.file = w.copied
		}
	},
	"empty": func(w *world) {
		if !w.isYAML() && len(parseUsers(w.render(w.want)).lines) > 1 { // package serve tests it for YAML, where it depends on the disk
			w.file = []byte{}
		}
	},
}

// search tries all sequences of events up to a length, and returns the first that breaks a rule.
func search(first broker, start values, length int) (states int, broken string) {
	w := world{broker: first, deployed: start, want: start, last: 3, file: first.render(start)}
	w.broker, w.file, _, _ = w.read(w.file)
	seen, level := map[string]bool{}, []world{w}
	for range length {
		var next []world
		for _, from := range level {
			for _, name := range slices.Sorted(maps.Keys(events)) {
				w := from
				w.history += name + "; "
				events[name](&w)
				key := fmt.Sprintf("%s %q %q %v", encoded(w.broker), w.file, w.copied, []any{w.deployed, w.want, w.saved})
				if seen[key] {
					continue
				}
				var got values
				if w.broker, w.file, got, w.refused = w.read(w.file); got != w.want {
					return len(seen), fmt.Sprintf("%sgot %v, want %v", w.history, got, w.want)
				}
				if !w.refused {
					w.accepted = w.file
				}
				seen[key], next = true, append(next, w)
			}
		}
		level = next
	}
	return len(seen), ""
}

func encoded(v any) []byte { return must(json.Marshal(v)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// passwordBroker does what AccessFiles does, without a disk.
type passwordBroker struct {
	History   history
	Forgetful bool // like release 0.5
}

func (passwordBroker) render(v values) (text []byte) {
	for key, value := range v {
		if value != 0 {
			text = fmt.Appendf(text, "user%d:v%[1]dx%d\n", key, value)
		}
	}
	return text
}

func (b passwordBroker) read(file []byte) (broker, []byte, values, bool) {
	if b.Forgetful {
		b.History = history{Name: config.GeneralPasswordFile}
	}
	next, err := b.History.read(file, false)
	if err == nil && !next.Part.Matches(next.File.Revision) {
		next = next.overwritten()
		file = next.File.Content
	}
	b.History = next
	return b, file, valuesIn(next.inEffect()), err != nil
}

func (b passwordBroker) callAPI(file []byte, _ int, to values) (broker, []byte) {
	if StampOf(file) == "" {
		b.History = b.History.overwritten()
	}
	file = fmt.Appendf(b.render(to), "%s%s\n", StampPrefix, StampOf(b.History.File.Content))
	b.History = must(b.History.read(file, false)).overwritten()
	return b, b.History.File.Content
}

// yamlBroker does what package serve does, without a disk.
type yamlBroker struct {
	History   ConfigHistory
	Stored    config.StoredChanges
	Forgetful bool
}

func (yamlBroker) render(v values) []byte {
	text := fmt.Appendf(nil, "limits:\n  maximum_clients: %d\n", v[0])
	if v[1] != 0 {
		text = fmt.Appendf(text, "admin:\n  users:\n    - {name: a, password: v1x%d, tenant: v2x%d}\n", v[1], v[2])
	}
	return text
}

func (b yamlBroker) load(file []byte) *config.Config {
	cfg := must(config.Parse("/missing/linnet.yaml", file))
	return must(cfg.WithStored(must(b.History.Changes(cfg, b.Stored)), func(*config.Config) error { return nil }))
}

func (b yamlBroker) read(file []byte) (broker, []byte, values, bool) {
	if b.Forgetful {
		b.History = ConfigHistory{}
	}
	cfg := b.load(file)
	b.Stored, b.History = cfg.Stored(), b.History.Applied(cfg)
	return b, file, valuesIn([]byte(cfg.File())), false
}

func (b yamlBroker) callAPI(file []byte, key int, to values) (broker, []byte) {
	edits := []config.StoredChange{{Key: "limits.maximum_clients", Text: strconv.Itoa(to[0])}}
	if key > 0 {
		text := fmt.Sprintf("{name: a, password: v1x%d, tenant: v2x%d}", to[1], to[2])
		edits[0] = config.StoredChange{Key: string(config.AccountList), Name: "a", Text: text, Deleted: to[1] == 0}
	}
	cfg := b.load(file)
	if !cfg.FileDetermines(edits) {
		b.Stored = must(cfg.Edit(time.Time{}, edits...)).Stored()
		return b, file
	}
	file = b.History.Restamped(must(config.SetInFile(cfg.FileName, file, edits)))
	next := must(cfg.WithText(file, edits))
	if !bytes.Equal(next.Text(), file) || next.File() != must(config.Parse("", file)).File() {
		panic("a start would give another configuration than " + next.File())
	}
	b.History = b.History.Edited(cfg, next, edits)
	return b, file
}

// TestRulesWithWritableFiles checks rules 1, 2 and 4. A broker without a history shows that the check can fail.
func TestRulesWithWritableFiles(t *testing.T) {
	t.Parallel()
	users := history{Name: config.GeneralPasswordFile}
	for _, tt := range []struct {
		name   string
		broker broker
		start  values
		length int
		breaks bool
	}{
		{"password file", passwordBroker{History: users}, values{1, 2}, need.Size(4, 6), false},
		{"password file of release 0.5", passwordBroker{users, true}, values{1, 2}, 2, true},
		{"configuration file", yamlBroker{}, values{1, 2, 3}, need.Size(3, 5), false},
		{"configuration file of release 0.5", yamlBroker{Forgetful: true}, values{1, 2, 3}, 2, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			states, broken := search(tt.broker, tt.start, tt.length)
			if t.Logf("%d states; %s", states, broken); (broken != "") != tt.breaks {
				t.Errorf("want a broken rule: %t", tt.breaks)
			}
		})
	}
}
