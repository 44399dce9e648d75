package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/internal/textfile"
)

// isCompose reports whether a file is for Docker Compose.
func isCompose(f emqxFile) bool {
	return slices.Contains([]string{".yml", ".yaml"}, filepath.Ext(f.name))
}

// composeService has the parts of a service that decide how EMQX is configured.
// https://docs.docker.com/reference/compose-file/services/
type composeService struct {
	Image       string    `yaml:"image"`
	NetworkMode string    `yaml:"network_mode"`
	Environment yaml.Node `yaml:"environment"`
	EnvFile     any       `yaml:"env_file"`
	Volumes     []any     `yaml:"volumes"`
	Ports       []any     `yaml:"ports"`

	// These can add or replace files in ways that the import does not follow.
	Build       any `yaml:"build"`
	Extends     any `yaml:"extends"`
	Configs     any `yaml:"configs"`
	VolumesFrom any `yaml:"volumes_from"`
	Entrypoint  any `yaml:"entrypoint"`
}

// compose is a Compose file that is being read.
type compose struct {
	dir       string
	variables map[string]string // for interpolation
	unset     []string          // variables that were used but have no value
}

var emqxImage = regexp.MustCompile(`(?:^|/)emqx(?:-enterprise|-ee)?(?::([\w.-]+))?(?:@.*)?$`)

// readCompose reads the variables, mounts and ports of the service that runs EMQX.
func (im *emqxImporter) readCompose(f emqxFile, process map[string]string) (err error) {
	var file struct {
		Services map[string]composeService `yaml:"services"`
	}
	if err := yaml.Unmarshal(f.text, &file); err != nil {
		return err
	}
	c := &compose{variables: process}
	if c.dir, err = filepath.Abs(filepath.Dir(f.name)); err != nil {
		return err
	}
	dotEnv, _ := textfile.ReadUnchecked(filepath.Join(c.dir, ".env")) // it is optional
	c.variables = parseEnvFile(dotEnv, c.expandWith)
	maps.Copy(c.variables, process)

	names := slices.DeleteFunc(slices.Sorted(maps.Keys(file.Services)), func(name string) bool {
		s := file.Services[name]
		return !emqxImage.MatchString(c.expand(s.Image)) && (s.Build == nil || !strings.Contains(name, "emqx"))
	})
	if len(names) == 0 {
		return errors.New("no service uses an EMQX image such as emqx/emqx; save the output of `docker exec CONTAINER env` as emqx.env and pass that instead")
	}
	if len(names) > 1 {
		im.skipImportant("%s has several EMQX services, and only %s is imported. To run Linnet on several nodes, see cluster.md.", f.name, names[0])
	}
	c.unset = nil
	return im.readService(c, new(file.Services[names[0]]))
}

func (im *emqxImporter) readService(c *compose, s *composeService) error {
	tag := emqxImage.FindStringSubmatch(c.expand(s.Image))
	if tag != nil && im.version == (emqxVersion{}) {
		im.version = versionIn(tag[1])
	}
	if im.version.major > 0 && im.version.major < 5 {
		return errEMQX4("the image " + c.expand(s.Image))
	}
	if s.Extends != nil {
		return errors.New("extends is not supported; import the output of `docker compose config` instead")
	}
	variables, err := c.environment(s)
	maps.Copy(im.variables, variables)
	im.container = &emqxContainer{mounts: c.mounts(s), custom: s.Build != nil || s.Configs != nil || s.VolumesFrom != nil || s.Entrypoint != nil}
	if s.NetworkMode != "host" {
		im.container.ports = c.ports(s)
	}
	if len(c.unset) > 0 {
		slices.Sort(c.unset)
		im.skipImportant("The Compose file uses variables that are not set and are treated as empty: %s. Set them as you would for docker compose.", strings.Join(slices.Compact(c.unset), ", "))
	}
	return err
}

var interpolation = regexp.MustCompile(`\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?:(:?)([-?+])((?:[^{}]|\{[^{}]*\})*))?\})`)

// expand replaces variables like ${NAME:-default}, and $$.
// https://docs.docker.com/reference/compose-file/interpolation/
func (c *compose) expand(text string) string { return c.expandWith(text, nil) }

func (c *compose) expandWith(text string, more map[string]string) string {
	return interpolation.ReplaceAllStringFunc(text, func(whole string) string {
		found := interpolation.FindStringSubmatch(whole)
		name, operator := found[1]+found[2], found[4]
		value, set := c.variables[name]
		if !set {
			value, set = more[name]
		}
		switch set = set && (value != "" || found[3] == ""); {
		case name == "":
			return "$"
		case operator == "-" && !set, operator == "+" && set:
			return c.expandWith(found[5], more)
		case !set && operator != "+":
			c.unset = append(c.unset, name)
		}
		return value
	})
}

// text returns a scalar with its variables replaced, "" for nil.
func (c *compose) text(v any) string {
	if v == nil {
		return ""
	}
	return c.expand(fmt.Sprint(v))
}

// hostPath returns the path of a file that the Compose file names.
func (c *compose) hostPath(name string) string {
	if rest, ok := strings.CutPrefix(name, "~"); ok {
		return filepath.Join(c.variables["HOME"], rest)
	}
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(c.dir, name)
}

// environment returns the variables from env_file and environment.
func (c *compose) environment(s *composeService) (map[string]string, error) {
	all := map[string]string{}
	files, isList := s.EnvFile.([]any)
	if !isList && s.EnvFile != nil {
		files = []any{s.EnvFile}
	}
	for _, file := range files {
		long, isLong := file.(map[string]any)
		if isLong {
			file = long["path"]
		}
		text, err := textfile.ReadUnchecked(c.hostPath(c.text(file)))
		if err != nil && long["required"] != false {
			return nil, fmt.Errorf("env_file: %w", err)
		}
		maps.Copy(all, parseEnvFile(text, c.expandWith))
	}
	var lines []string
	if s.Environment.Decode(&lines) != nil {
		var values map[string]*string
		if err := s.Environment.Decode(&values); err != nil {
			return nil, fmt.Errorf("environment: %w", err)
		}
		for name, value := range values {
			if value != nil {
				name += "=" + *value
			}
			lines = append(lines, name)
		}
	}
	for _, line := range lines {
		if name, value, given := strings.Cut(line, "="); given {
			all[name] = c.expand(value)
		} else if value, set := c.variables[name]; set {
			all[name] = value
		}
	}
	return all, nil
}

// shortVolume is [SOURCE:]TARGET[:MODE]. The source may start with a drive letter.
var shortVolume = regexp.MustCompile(`^(?:((?:[A-Za-z]:)?[^:]+):)?(/[^:]*)`)

func (c *compose) mounts(s *composeService) map[string]string {
	all := map[string]string{}
	for _, volume := range s.Volumes {
		var source, target string
		if long, ok := volume.(map[string]any); ok {
			if target = c.text(long["target"]); long["type"] == "bind" {
				source = c.hostPath(c.text(long["source"]))
			}
		} else if found := shortVolume.FindStringSubmatch(c.text(volume)); found != nil {
			if target = found[2]; strings.IndexAny(found[1], "./~") == 0 || filepath.IsAbs(found[1]) {
				source = c.hostPath(found[1])
			}
		}
		all[filepath.FromSlash(path.Clean(target))] = source
	}
	return all
}

// shortPort is [HOST:]PUBLISHED:TARGET[/PROTOCOL], in which ports may be ranges.
var shortPort = regexp.MustCompile(`^(?:(.*):)?(\d+)(?:-\d+)?:(\d+)(?:-(\d+))?(?:/(\w+))?$`)

// ports returns the published addresses, except for ports that Docker picks at random.
func (c *compose) ports(s *composeService) map[string]string {
	all := map[string]string{}
	for _, port := range s.Ports {
		if long, ok := port.(map[string]any); ok {
			port = fmt.Sprintf("%v:%v:%v/%v", cmp.Or[any](long["host_ip"], ""), long["published"], long["target"], cmp.Or[any](long["protocol"], "tcp"))
		}
		found := shortPort.FindStringSubmatch(c.text(port))
		if found == nil {
			continue
		}
		number := func(text string) int {
			n, _ := strconv.ParseUint(text, 10, 16) // at most 65535
			return int(n)
		}
		for i := range number(cmp.Or(found[4], found[3])) - number(found[3]) + 1 {
			all[strconv.Itoa(number(found[3])+i)+"/"+cmp.Or(found[5], "tcp")] = bindAddress(found[1] + ":" + strconv.Itoa(number(found[2])+i))
		}
	}
	return all
}
