package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// variableReference matches ${NAME} and ${NAME:-default}. Only uppercase names are matched inside a longer
// value, because Linnet's own placeholders are lowercase.
var variableReference = regexp.MustCompile(`\$\{[A-Z_][A-Z0-9_]*(:?[-?][^}]*)?\}|^\$\{\w+\}$`)

// connectionKeys are the keys, other than secrets and paths, that hold addresses or credentials. None of them
// is a template.
var connectionKeys = []string{"address", "addresses", "listen", "machines", "brokers", "endpoints", "server", "username", "client_id", "access_key"}

const tildeAdvice = "~ is not expanded to the home directory; use an absolute path"

func hasTilde(path string) bool { return path == "~" || strings.HasPrefix(path, "~/") }

// Warnings lists the values that are valid and used literally, although their author probably expected a
// shell or an editor to treat them differently, and alarms that may mislead.
// No warning contains a value, which may be a secret.
func (c *Config) Warnings() (all []string) {
	c.keys().walk("", func(path string, k *Key) {
		var values []string
		var isPath, isSecret bool
		switch v := k.Value.(type) {
		case *Scalar:
			values, isPath, isSecret = []string{v.revealed()}, v.typeName == "path", v.secret
		case *stringList:
			values = *v.p
		}
		at := c.positions[path]
		var text string
		switch {
		case isURLTemplate(path) && slices.ContainsFunc(values, variableReference.MatchString):
			return // reported as an unknown placeholder
		case (isPath || isSecret || slices.Contains(connectionKeys, k.Name)) && slices.ContainsFunc(values, variableReference.MatchString):
			text = "${...} is used literally; " + variableAdvice(at, path)
			if c.hasKey(path + "_file") {
				text += ", or put the value in a file and set " + k.Name + "_file"
			}
			if c.hasKey(path + "_env") {
				text += ", or name the variable in " + k.Name + "_env"
			}
		case isPath && hasTilde(values[0]):
			text = tildeAdvice
			if at.variable == "" {
				text += ", or set " + environmentName(path) + " from a shell, or put !env before the value"
			}
		case slices.ContainsFunc(values, hasCurlyQuotes):
			text = `the typographic quotes are part of the value; use straight quotes (' or ")`
		case at.variable != "" && slices.ContainsFunc(values, hasTrailingSpace):
			text = "the trailing space or carriage return is part of the value; remove it unless it is intended"
		default:
			return
		}
		all = append(all, Problem{At: at.String(), Key: path, Text: text}.Error())
	})
	return slices.Concat(all, c.ruleAlarmWarnings(), c.AlarmWebhook.Warnings())
}

// isURLTemplate reports whether a path is that of the HTTP URL of a bridge.
func isURLTemplate(path string) bool {
	return strings.HasSuffix(path, ".http.url") && strings.HasPrefix(path, "bridges[")
}

func hasTrailingSpace(value string) bool { return strings.TrimRight(value, trailingSpace) != value }

// hasKey reports whether a path is that of a key.
func (c *Config) hasKey(wanted string) (found bool) {
	c.keys().walkInto("", func(list string) bool { return inSection(wanted, list) }, func(path string, _ *Key) { found = found || path == wanted })
	return found
}

// variableAdvice says how to set a key from the environment.
func variableAdvice(at Place, path string) string {
	if at.variable != "" {
		return "references to other variables are not expanded, so set this variable to the value itself"
	}
	return fmt.Sprintf("put !env before the value to expand environment variables, or set %s instead", environmentName(path))
}

// variableHint returns the ending for the error about an invalid value that refers to a variable, or "".
func variableHint(at Place, path, value string) string {
	if !variableReference.MatchString(value) {
		return ""
	}
	return "; " + variableAdvice(at, path)
}
