package revisions

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
)

// UserChange is what the API had done to a user of a password file.
type UserChange struct {
	Line string `json:"line"` // see lineSum
	// Revokes means that the deployed file had the user, so the change has deleted a login or replaced its password.
	Revokes bool `json:"revokes,omitempty"`
}

// changeOf describes a user in Shadowed, given the line in effect.
func (p Part) changeOf(name, line string) UserChange {
	return UserChange{Line: lineSum(line), Revokes: p.Shadowed[name] != lineSum("")}
}

// displacedBy returns Displaced once a content has replaced the part as a whole.
func (p Part) displacedBy(content []byte) map[string]UserChange {
	if len(p.Shadowed) == 0 {
		return p.Displaced
	}
	inEffect, next := parseUsers(p.Content).lines, parseUsers(content).lines
	p.Shadowed, p.Displaced, p.ByHand = editable(p.Shadowed), editable(p.Displaced), editable(p.ByHand)
	delete(p.Shadowed, untrackedKey)
	for name := range p.Shadowed {
		p.recordDeployedEdit(name, inEffect[name], next[name])
	}
	return p.Displaced
}

// Compare compares the part with the deployed content of its file: a password file by user, and any other as a whole.
func (p Part) Compare(name, path string, deployed []byte) config.Drift {
	d := config.Drift{Overridden: p.Overridden(path)}
	switch {
	case bytes.Equal(p.Content, deployed):
	case isPasswordFile(name):
		inEffect, inFile := parseUsers(p.Content).lines, parseUsers(deployed).lines
		users := maps.Clone(inEffect)
		maps.Copy(users, inFile)
		maps.DeleteFunc(users, func(user, _ string) bool { return inEffect[user] == inFile[user] })
		for _, user := range slices.Sorted(maps.Keys(users)) {
			if strings.HasSuffix(user, "\n") { // a line without a colon, which may be a password
				return config.UnusableFile(name, path).Plus(config.Drift{Overridden: d.Overridden})
			}
			d.Differences = append(d.Differences, userDifference(user, path, inEffect[user] != "", inFile[user] != ""))
		}
	default:
		d.Differences = []config.Difference{{ID: name, Path: path, RunTime: "(another version)", File: "(not applied)"}}
	}
	return d
}

// Overridden returns the users who are no longer as the API has left them.
func (p Part) Overridden(path string) (all []config.Difference) {
	if len(p.Displaced) == 0 {
		return nil
	}
	inEffect := linesOf(p.Content, p.Displaced)
	for _, user := range slices.Sorted(maps.Keys(p.Displaced)) {
		if change, line := p.Displaced[user], inEffect[user]; change.Line != lineSum(line) {
			d := userDifference(user, path, change.Line != lineSum(""), line != "")
			d.RestoresLogin = change.Revokes && line != ""
			all = append(all, d)
		}
	}
	return all
}

// linesOf is parseUsers for a few users. Alarms call it regularly, and a file can be large.
func linesOf(content []byte, users map[string]UserChange) map[string]string {
	var selected []byte
	for line := range bytes.Lines(textfile.Lines(content)) {
		name, _, _ := bytes.Cut(line, []byte(":"))
		if _, wanted := users[string(name)]; wanted {
			selected = append(selected, line...)
		}
	}
	return parseUsers(selected).lines
}

// WithoutOverridden forgets the changes that Overridden returns.
func (p Part) WithoutOverridden() Part {
	inEffect := linesOf(p.Content, p.Displaced)
	p.Displaced = maps.Clone(p.Displaced)
	maps.DeleteFunc(p.Displaced, func(user string, change UserChange) bool { return change.Line != lineSum(inEffect[user]) })
	return p
}

func userDifference(user, path string, atRunTime, inFile bool) config.Difference {
	d := config.Difference{ID: "users/" + user, Path: path, RunTime: config.Presence(atRunTime), File: config.Presence(inFile)}
	if atRunTime && inFile {
		d.Field, d.RunTime, d.File = "password", config.ValueHidden, config.ValueHidden
	}
	return d
}
