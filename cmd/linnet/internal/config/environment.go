package config

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/internal/suggest"
)

const (
	envPrefix = "LINNET_"
	// FileVariable names the configuration file where no flag does.
	FileVariable = envPrefix + "CONFIG"
)

// ignoredVariables are variables with our prefix that are not settings: those which
// Kubernetes makes for a Service whose name begins with "linnet", those of the
// commands that speak to the management API, the flags of the Debian package, the image tag of the
// Compose files, those of an Installation, and those of the tests.
var ignoredVariables = regexp.MustCompile(`^LINNET_(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT|PORT_\d+_(TCP|UDP|SCTP)(_(ADDR|PORT|PROTO))?)$|^LINNET_(TEST_.*|LONG|LOAD_CLIENT|OPTS|VERSION|DEFAULT_DATA_DIR|IMAGE_ROOT|API(_.*)?)$`)

// environment applies environment variables, written NAME=value, on top of ks. An empty variable is treated
// as unset.
func (d *decoder) environment(environ []string, ks Keys) {
	type variable struct{ name, value string }
	var all []variable
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(name, envPrefix) && name != FileVariable && value != "" && !ignoredVariables.MatchString(name) {
			all = append(all, variable{name, value})
		}
	}
	// A shorter name is a whole list or mapping, and its parts are applied on top
	// of it; list elements go in numeric order.
	slices.SortFunc(all, func(a, b variable) int { return compareNumbered(a.name, b.name) })
	for _, v := range all {
		d.variable = v.name
		rest := strings.TrimPrefix(v.name, envPrefix)
		if !d.assign(rest, v.value, "", ks) {
			d.problems.Add(Place{variable: v.name}, "", "%s", unknownVariable(v.name, ks))
		}
	}
	d.variable = ""
}

// IgnoredPorts returns variables that hold a port but are ignored, because Kubernetes creates
// variables with these names. Its own hold a URL.
func IgnoredPorts(environ []string) (names []string) {
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(name, envPrefix) && ignoredVariables.MatchString(name) && ignoredPort.MatchString(name) && ValidPort(value) == nil {
			names = append(names, name)
		}
	}
	return names
}

// ignoredPort matches none of Kubernetes' variables with a number: LINNET_SERVICE_PORT,
// LINNET_PORT_1883_TCP_PORT.
var ignoredPort = regexp.MustCompile(`^LINNET_(LISTENERS_\d+_|ADMIN_|MQTT_|WS_)?PORT$`)

// compareNumbered orders names by their words, numbers by their value.
func compareNumbered(a, b string) int {
	return slices.CompareFunc(strings.Split(a, "_"), strings.Split(b, "_"), func(a, b string) int {
		m, errA := strconv.Atoi(a)
		n, errB := strconv.Atoi(b)
		if errA == nil && errB == nil {
			return cmp.Compare(m, n)
		}
		return cmp.Compare(a, b)
	})
}

// assign finds the key that the rest of a variable's name leads to and stores
// the text there. It reports whether there is one.
func (d *decoder) assign(rest, text, path string, ks Keys) bool {
	for i := range ks {
		k := &ks[i]
		upper, at := strings.ToUpper(k.Name), join(path, k.Name)
		if rest == upper {
			d.variableValue(text, at, k.Value)
			return true
		}
		below, ok := strings.CutPrefix(rest, upper+"_")
		if !ok {
			continue
		}
		switch v := k.Value.(type) {
		case *group:
			if d.assign(below, text, at, v.keys) {
				return true
			}
		case *mappingList:
			if d.assignElement(below, text, at, v) {
				return true
			}
		}
	}
	return false
}

// assignElement is like assign, for a list: the name continues with an index.
func (d *decoder) assignElement(rest, text, path string, b *mappingList) bool {
	number, below, ok := strings.Cut(rest, "_")
	i, err := strconv.Atoi(number)
	if !ok || err != nil || i < 0 || strconv.Itoa(i) != number {
		return false
	}
	if i > b.length() {
		d.problems.Add(Place{variable: d.variable}, path, "the list has %d entries, so the next %s must have index %d", b.length(), b.elemName, b.length())
		return true
	}
	fresh := i == b.length()
	if fresh {
		b.resize(i + 1)
	}
	if d.assign(below, text, Element(path, i), b.at(i)) {
		return true
	}
	if fresh {
		b.resize(i)
	}
	return false
}

// variableValue stores the text of a variable. Lists of strings are separated
// by commas; for whole mappings and lists the text is YAML.
func (d *decoder) variableValue(text, path string, v Value) {
	at := Place{variable: d.variable}
	d.positions[path] = at
	switch v := v.(type) {
	case *Scalar:
		if text = trimVariable(path, v, text); text != "" {
			d.text(at, path, v, text)
		}
	case *stringList:
		*v.p = nil
		for i, word := range strings.Split(text, ",") {
			d.word(at, Element(path, i), v, strings.TrimSpace(word))
		}
	default:
		d.document([]byte(text), path, v)
	}
}

// trimVariable removes the spaces or carriage return that an environment file leaves at the end of a value,
// unless the value is valid with them, as a password or a path is.
func trimVariable(path string, s *Scalar, text string) string {
	trimmed := strings.TrimRight(text, trailingSpace)
	isAddress := lastName(path) == "address" && (trimmed == "off" || hasPort(trimmed))
	if trimmed != text && (isAddress || s.read(text) != nil) {
		return trimmed
	}
	return text
}

const trailingSpace = " \t\r"

// hasPort reports whether an address has the form host:port or :port.
func hasPort(address string) bool {
	_, port, err := net.SplitHostPort(address)
	return err == nil && ValidPort(port) == nil
}

// unknownVariable says what may have been meant by a variable's name.
func unknownVariable(name string, ks Keys) string {
	if isMembersVariable(name) {
		return MembersRemoved
	}
	var known []string
	ks.walk("", func(path string, k *Key) {
		switch k.Value.(type) {
		case *Scalar, *stringList:
			known = append(known, environmentName(path))
		}
	})
	text := "unknown setting"
	if answer := foreignKey(strings.ToLower(strings.TrimPrefix(name, envPrefix))); answer != "" {
		text += ": " + answer
	} else if like := suggest.Nearest(name, known); like != "" {
		text += "; did you mean " + like + "?"
	}
	return text + " (a variable name is LINNET_ followed by the path of the setting in upper case, joined with _)"
}
