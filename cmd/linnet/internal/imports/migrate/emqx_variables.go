package migrate

import (
	"cmp"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// emqxVersion is zero if no file reveals the version.
type emqxVersion struct{ major, minor int }

var versionNumber = regexp.MustCompile(`(?:^|version\s*[=:]\s*"?)[ve]?(\d+)(?:\.(\d+))?`)

// versionIn reads the tag of an image, or the META.hocon of an export.
func versionIn(text string) (v emqxVersion) {
	if found := versionNumber.FindStringSubmatch(text); found != nil {
		v.major, _ = strconv.Atoi(found[1])
		v.minor, _ = strconv.Atoi(found[2]) // 0 if it is missing
	}
	return v
}

// hardened reports whether EMQX uses the hardened security profile. According to its acl.conf, that is the
// default from version 6.3.
func (im *emqxImporter) hardened() bool {
	if profile := im.variables["EMQX_SECURITY_PROFILE"]; profile != "" {
		return profile == "hardened"
	}
	return cmp.Or(im.version.major-6, im.version.minor-3) >= 0
}

var (
	// emqx4Variable matches settings of EMQX 4, which later versions ignore.
	emqx4Variable = regexp.MustCompile(`^EMQX_(?:ALLOW_ANONYMOUS|LOADED_\w+|ACL_\w+|(?:LISTENER|AUTH|ZONE|MODULE|BRIDGE|WEB|MANAGEMENT)__\w+)$`)
	// startupVariable matches what EMQX's start scripts read, and what Docker and Kubernetes add for a service called emqx.
	startupVariable = regexp.MustCompile(`^EMQX_(?:NAME|HOST|NODE_NAME|NODE_COOKIE|\w+_DIR|SECURITY_PROFILE|DEFAULT_LOG_HANDLER|VERSION|(?:\w+_)?(?:PORT|SERVICE)(?:_\w+)?)$`)
)

// settingOf returns the path that a variable like EMQX_LISTENERS__TCP__DEFAULT__BIND sets, nil for any other variable.
func settingOf(name, value string) []string {
	key, ours := strings.CutPrefix(name, "EMQX_")
	if !ours || emqx4Variable.MatchString(name) || !strings.Contains(key, "__") && strings.IndexAny(strings.TrimSpace(value), "[{") != 0 {
		return nil
	}
	return strings.Split(strings.ToLower(key), "__")
}

// reportIgnoredVariables reports EMQX_ variables that look like settings but have no effect.
func (im *emqxImporter) reportIgnoredVariables() {
	for _, name := range im.variableNames() {
		switch value := im.variables[name]; {
		case !strings.HasPrefix(name, "EMQX_") || settingOf(name, value) != nil:
		case name == "EMQX_ALLOW_ANONYMOUS" && strings.Trim(value, `"'`) != "true" && !im.authn.any:
			im.reportOpenBroker(name)
		case emqx4Variable.MatchString(name):
			im.skipImportant("%s is an EMQX 4 setting. Later versions ignore it, and so does the import.", name)
		case !startupVariable.MatchString(name):
			im.warn("%s is ignored, because it does not match an EMQX setting. The parts of a setting's name must be joined by two underscores.", name)
		}
	}
}

var (
	assignment   = regexp.MustCompile(`^(?:export\s+)?([A-Za-z_][\w.-]*)=(.*)$`)
	emqxVariable = regexp.MustCompile(`(?m)^(?:export\s+)?EMQX_\w+=`)
)

// isEnvFile reports whether a file has lines like NAME=value, as env prints them.
func isEnvFile(f emqxFile) bool {
	return filepath.Ext(f.name) == ".env" || filepath.Ext(f.name) != ".conf" && !isExport(f.text) && emqxVariable.Match(f.text)
}

// parseEnvFile parses a file of NAME=value lines. expand, which may be nil, is applied to values that are not
// in single quotes.
// https://docs.docker.com/compose/how-tos/environment-variables/variable-interpolation/#env-file-syntax
func parseEnvFile(text []byte, expand func(value string, earlier map[string]string) string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(string(text)) {
		found := assignment.FindStringSubmatch(strings.TrimSpace(line))
		if found == nil {
			continue
		}
		value := strings.TrimSpace(found[2])
		if inner, ok := strings.CutPrefix(value, "'"); ok {
			all[found[1]], _, _ = strings.Cut(inner, "'")
			continue
		}
		if quoted, err := strconv.QuotedPrefix(value); err == nil && value[0] == '"' {
			value, _ = strconv.Unquote(quoted) // it was just checked
		} else {
			value, _, _ = strings.Cut(value, " #")
		}
		if expand != nil {
			value = expand(value, all)
		}
		all[found[1]] = strings.TrimSpace(value)
	}
	return all
}

func (im *emqxImporter) variableNames() []string { return slices.Sorted(maps.Keys(im.variables)) }
