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
	"strings"
	"testing"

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
	// differences is "linnet config diff".
	differences(file []byte) config.Drift
	// resetToFiles is "linnet config reset --to-files". It returns the next state and the file.
	resetToFiles(file []byte) (broker, []byte)
}

// world is the model of docs/concepts/configuration-rules.md for such a broker. Package replica has the one for a cluster.
type world struct {
	broker
	file, accepted, copied []byte // on disk, the last that was not refused, and one that the operator has kept
	deployed, want         values
	supplied               values  // of the last accepted file that the broker has not written itself
	likeCopy               values  // of the last file with the stamp of the copy
	byAPI                  [3]bool // it has ever changed the setting, entry or user
	byHand                 [3]bool // an edit in place has added the user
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

func (w *world) isYAML() bool { return false }

// expect records the edit of a value. The deletion of an account lasts while the file has it.
func (w *world) expect(key, value int) {
	if !w.isYAML() || key == 0 || w.want[1] != 0 {
		w.want[key] = value
	}
}

// replaceFile is rule 2. For a user, and for a setting or entry that the API has changed, a file's own edits are what
// differs from the last version with the same stamp. The rest of a YAML file has only one writer, so it applies as it is.
func (w *world) replaceFile(file []byte) {
	next, base := valuesIn(file), w.deployed
	if StampOf(file) != "" {
		base = w.likeCopy
	} else {
		w.deployed = next
	}
	for key := range next {
		if next[key] != base[key] || w.isYAML() && !w.byAPI[key] || w.byHand[key] {
			w.expect(key, next[key])
			w.byHand[key] = false
		}
	}
	w.file = file
}

// withValue returns a stamped file with one value replaced.
func (w *world) withValue(file []byte, key, value int) []byte {
	v := valuesIn(file)
	v[key] = value
	return fmt.Appendf(w.render(v), "%s%s\n", StampPrefix, StampOf(file))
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
	case w.isYAML(), w.copied == nil && w.byAPI[key]:
		w.expect(key, value)
		w.file = w.withValue(w.file, key, value)
	}
}

func (w *world) changeByAPI(key, value int) {
	isAccount := w.isYAML() && key > 0
	if w.refused || isAccount && w.want[1] == 0 {
		return
	}
	if w.want[key] = value; isAccount && value == 0 {
		w.want[2] = 0
	}
	w.broker, w.file = w.callAPI(w.file, key, w.want)
	if w.byAPI[key] = true; isAccount {
		w.byAPI[1], w.byAPI[2] = true, true
	}
}

var events = map[string]func(*world){
	"restart":       func(*world) {},
	"API changes 0": func(w *world) { w.changeByAPI(0, w.next()) },
	"API changes 2": func(w *world) { w.changeByAPI(2, w.next()) },
	"API deletes 1": func(w *world) { w.changeByAPI(1, 0) },
	"redeploy":      func(w *world) { w.deploy(0, w.deployed[0]) },
	"deploy 0":      func(w *world) { w.deploy(0, w.next()) },
	"deploy 1":      func(w *world) { w.deploy(1, w.next()) },
	"edit 0":        func(w *world) { w.editInPlace(0, w.next()) },
	"add 2 by hand": func(w *world) {
		if !w.isYAML() && !w.refused && w.copied == nil && StampOf(w.file) != "" && w.want[2] == 0 {
			w.want[2], w.byHand[2] = w.next(), true
			w.file = w.withValue(w.file, 2, w.want[2])
		}
	},
	"revert 0 by hand": func(w *world) { w.editInPlace(0, w.deployed[0]) },
	"copy, or deploy the copy": func(w *world) {
		switch {
		case w.copied == nil && StampOf(w.file) != "":
			w.copied = w.file
		case w.copied != nil && w.isYAML():
			w.replaceFile(w.copied)
		case w.copied != nil && StampOf(w.accepted) != "":
			w.file = w.copied
		}
	},
	"edit 1 in the copy, and deploy it": func(w *world) {
		if w.isYAML() && valuesIn(w.copied)[1] != 0 {
			w.copied = w.withValue(w.copied, 1, w.next())
			w.replaceFile(w.copied)
		}
	},
	"empty": func(w *world) {
		if !w.isYAML() && len(parseUsers(w.render(w.want)).lines) > 1 { // package serve tests it for YAML, where it depends on the disk
			w.file = []byte{}
		}
	},
}

// checkDifferences returns the property of the list of differences that does not hold, or "". It knows nothing about merging:
// a new broker would have the values of the operator's file.
func (w *world) checkDifferences(inEffect values) string {
	fresh := w.supplied
	if w.refused {
		fresh = valuesIn(w.file)
	}
	if list := w.differences(w.file).Differences; (len(list) == 0) != (inEffect == fresh) {
		return fmt.Sprintf("%v is in effect, a new broker has %v, and the list is %v", inEffect, fresh, list)
	}
	b, file := w.resetToFiles(w.file)
	if wasEmptied := len(w.file) == 0 && w.refused; wasEmptied { // rule 4
		if _, _, after, _ := b.read(file); after != inEffect {
			return fmt.Sprintf("a reset to an emptied file has replaced %v with %v", inEffect, after)
		}
		return ""
	}
	b, file, inEffect, _ = b.read(file)
	if list := b.differences(file); !list.IsEmpty() || inEffect != fresh {
		return fmt.Sprintf("after a reset, %v is in effect, a new broker has %v, and the list is %v", inEffect, fresh, list)
	}
	return ""
}

// search tries all sequences of events up to a length that follow a prefix, and returns the first that breaks a rule.
func search(first broker, start values, prefix []string, length int, checksList bool) (states int, broken string) {
	w := world{broker: first, deployed: start, want: start, supplied: start, last: 3, file: first.render(start)}
	w.broker, w.file, _, _ = w.read(w.file)
	w.accepted = w.file
	seen, level := map[string]bool{}, []world{w}
	for i := range len(prefix) + length {
		names := slices.Sorted(maps.Keys(events))
		if i < len(prefix) {
			names = prefix[i : i+1]
		}
		var next []world
		for _, from := range level {
			for _, name := range names {
				w := from
				w.history += name + "; "
				if events[name](&w); w.copied != nil && StampOf(w.file) == StampOf(w.copied) {
					w.likeCopy = valuesIn(w.file)
				}
				key := fmt.Sprintf("%s %q %q %v", encoded(w.broker), w.file, w.copied, []any{w.deployed, w.want, w.likeCopy, w.byAPI, w.byHand, w.supplied})
				if seen[key] {
					continue
				}
				var got values
				written, byOperator := w.file, !strings.HasPrefix(name, "API") && !bytes.Equal(w.file, w.accepted)
				if w.broker, w.file, got, w.refused = w.read(w.file); got != w.want {
					return len(seen), fmt.Sprintf("%sgot %v, want %v", w.history, got, w.want)
				}
				if !w.refused {
					w.accepted = w.file
				}
				if byOperator && !w.refused {
					w.supplied = valuesIn(written)
				}
				if broken := w.checkDifferences(got); broken != "" && checksList {
					return len(seen), w.history + broken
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
	b.History = must(b.History.read(file, false)).editedByAPI(b.History).overwritten()
	return b, b.History.File.Content
}

func (b passwordBroker) differences(file []byte) config.Drift {
	return b.History.compare("users", file)
}

func (b passwordBroker) resetToFiles(file []byte) (broker, []byte) {
	next, err := b.History.reset(file)
	if err != nil {
		return b, file
	}
	b.History = next
	return b, next.File.Content
}

// TestRulesWithWritableFiles checks rules 1, 2 and 4, and the list of differences. A broker without a history shows that the check can fail.
func TestRulesWithWritableFiles(t *testing.T) {
	t.Parallel()
	users := history{Name: config.GeneralPasswordFile}
	for _, tt := range []struct {
		name   string
		broker broker
		start  values
		prefix []string
		length int
		breaks bool
	}{
		{"password file", passwordBroker{History: users}, values{1, 2}, nil, need.Quick(t, 3, need.Size(4, 6)), false},
		{"password file with a user added by hand", passwordBroker{History: users}, values{1, 2}, []string{"API changes 0", "add 2 by hand"}, need.Quick(t, 2, need.Size(3, 4)), false},
		{"password file of release 0.5", passwordBroker{users, true}, values{1, 2}, nil, 2, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			states, broken := search(tt.broker, tt.start, tt.prefix, tt.length, !tt.breaks && need.Size(tt.prefix == nil, true))
			if t.Logf("%d states; %s", states, broken); (broken != "") != tt.breaks {
				t.Errorf("want a broken rule: %t", tt.breaks)
			}
		})
	}
}
