package migrate

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
	"github.com/linnetmq/linnet/internal/erlang"
	"github.com/linnetmq/linnet/internal/textfile"
)

// emqxFile is an input file, given on the command line or found in an export.
type emqxFile struct {
	name string
	text []byte
}

// isExport reports whether a file is an archive of "emqx ctl data export".
func isExport(text []byte) bool { return bytes.HasPrefix(text, []byte("\x1f\x8b")) }

// maxExportBytes limits how much of an uncompressed export is read.
const maxExportBytes = 1 << 30

// emqxTables are the tables of an export that are read.
var emqxTables = []string{"emqx_authn_mnesia", "emqx_acl", "emqx_banned", "emqx_banned_rules"}

// unpack reads an export: a directory with cluster.hocon, and a backup of each table under mnesia
// (apps/emqx_management/src/emqx_mgmt_data_backup.erl of EMQX).
func (im *emqxImporter) unpack(export emqxFile) (cluster *emqxFile, err error) {
	unzipped, err := gzip.NewReader(bytes.NewReader(export.text))
	if err != nil {
		return nil, err
	}
	for files := tar.NewReader(io.LimitReader(unzipped, maxExportBytes)); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) && cluster == nil {
			return nil, errors.New("the archive has no cluster.hocon; create it with emqx ctl data export on EMQX 5")
		} else if errors.Is(err, io.EOF) {
			return cluster, nil
		} else if err != nil {
			return nil, err
		}
		name := path.Base(header.Name)
		if name != "cluster.hocon" && name != "META.hocon" && !slices.Contains(emqxTables, name) {
			continue
		}
		text, err := io.ReadAll(files)
		if _, duplicate := im.tables[name]; duplicate || name == "cluster.hocon" && cluster != nil {
			err = errors.New("it occurs more than once, as in an export with namespaces, which are not supported")
		} else if err == nil && name == "cluster.hocon" {
			cluster = &emqxFile{filepath.Join(export.name, name), text}
		} else if err == nil && name == "META.hocon" {
			im.version = versionIn(string(text))
		} else if err == nil {
			im.tables[name], err = erlang.Backup(text)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
}

// read gathers the settings from the files that were named.
func (im *emqxImporter) read(files []emqxFile) (err error) {
	var main, cluster *emqxFile
	process, hasVariables := maps.Clone(im.variables), len(files) == 0
	for i, f := range files {
		switch {
		case isExport(f.text) && cluster == nil:
			if cluster, err = im.unpack(f); err != nil {
				return fmt.Errorf("read export %s: %w", f.name, err)
			}
		case isCompose(f) && im.container == nil:
			if err := im.readCompose(f, process); err != nil {
				return fmt.Errorf("read Compose file %s: %w", f.name, err)
			}
		case isEnvFile(f):
			hasVariables = true
			maps.Copy(im.variables, parseEnvFile(f.text, nil))
		case filepath.Base(f.name) == "cluster.hocon" && cluster == nil:
			cluster = &files[i]
		case main == nil && !isExport(f.text) && !isCompose(f):
			main = &files[i]
		default:
			return fmt.Errorf("unexpected extra file %s; pass at most one emqx.conf, one Compose file and one export", f.name)
		}
	}
	maps.Copy(im.variables, process)
	switch {
	case main != nil:
		im.etc, err = filepath.Abs(filepath.Dir(main.name))
	case im.container != nil || hasVariables:
		main, err = im.containerMainFile()
	default:
		im.partial, im.etc = true, cmp.Or(im.variables["EMQX_ETC_DIR"], "/etc/emqx")
		im.warn("%s contains only settings made in the dashboard or through the API. Also pass emqx.conf or the Compose file, which can override them.", im.File)
		im.root, err = im.mergeLayers(&hocon.Document{Alone: true}, []emqxFile{*cluster}, nil)
		return err
	}
	if err != nil {
		return err
	}
	return im.readInstalled(*main, cluster)
}

// readInstalled merges the files as EMQX does: base.hocon, cluster.hocon, emqx.conf, the environment, and
// finally the overrides that version 5.0 saved. See
// https://docs.emqx.com/en/emqx/latest/configuration/configuration.html#config-override-rules
func (im *emqxImporter) readInstalled(main emqxFile, exported *emqxFile) error {
	im.findDataDir(main)
	configs := filepath.Join(im.data, "configs")
	base, err1 := im.filesIn(im.etc, "base.hocon")
	cluster, err2 := im.filesIn(configs, "cluster.hocon")
	overrides, err3 := im.filesIn(configs, "cluster-override.conf", "local-override.conf")
	if err := errors.Join(err1, err2, err3); err != nil {
		return fmt.Errorf("read EMQX's saved configuration: %w", err)
	}
	switch _, err := os.Stat(im.onHost(configs)); {
	case len(overrides) > 0:
		base, cluster = nil, nil
	case len(cluster) == 0 && exported != nil:
		cluster = []emqxFile{*exported}
	case err != nil && len(cluster) == 0 && !isEmptyDir(im.onHost(im.data)):
		im.disableAll("Cannot read "+configs+", where EMQX saves dashboard changes",
			"Pass the archive from `emqx ctl data export`, or set EMQX_NODE__DATA_DIR to an empty directory if you never used the dashboard")
	}
	var err error
	im.root, err = im.mergeLayers(&hocon.Document{Dirs: []string{im.onHost(configs)}}, slices.Concat(base, cluster, []emqxFile{main}), overrides)
	return err
}

func isEmptyDir(name string) bool {
	entries, err := os.ReadDir(name)
	return err == nil && len(entries) == 0
}

// findDataDir finds node.data_dir. EMQX runs in the parent of its configuration directory.
func (im *emqxImporter) findDataDir(main emqxFile) {
	d := new(hocon.Document)
	var root *hocon.Node
	if d.Add(main.name, main.text) == nil { // errors are reported when all files are read
		root, _ = d.Resolve(func(name string) (string, bool) { return im.variables[name], im.variables[name] != "" })
	}
	given := strings.Trim(im.variables["EMQX_NODE__DATA_DIR"], `"`)
	im.data = im.absolute(cmp.Or(given, root.Get("node.data_dir").Text("data")))
	if here, err := filepath.Abs(given); given != "" && err == nil && !exists(im.onHost(im.data)) && exists(here) {
		im.data = here // it was set for the import, and is relative to its working directory
	}
}

// filesIn reads the named files in dir, skipping those that do not exist.
func (im *emqxImporter) filesIn(dir string, names ...string) (all []emqxFile, err error) {
	for _, name := range names {
		name = im.onHost(filepath.Join(dir, name))
		text, err := textfile.ReadUnchecked(name)
		if err == nil {
			all = append(all, emqxFile{name, text})
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return all, nil
}

// mergeLayers merges the files in before, then variables like EMQX_LISTENERS__TCP__DEFAULT__BIND, then the
// files in after.
func (im *emqxImporter) mergeLayers(d *hocon.Document, before, after []emqxFile) (*hocon.Node, error) {
	var errs []error
	for _, f := range before {
		errs = append(errs, d.Add(f.name, f.text))
	}
	for _, name := range im.variableNames() {
		if path := settingOf(name, im.variables[name]); path != nil {
			errs = append(errs, d.Set(name, path, im.variables[name]))
		}
	}
	for _, f := range after {
		errs = append(errs, d.Add(f.name, f.text))
	}
	if err := errors.Join(errs...); err != nil {
		for _, f := range before {
			if emqx4Setting.Match(f.text) {
				return nil, errEMQX4(f.name)
			}
		}
		return nil, err
	}
	return d.Resolve(func(name string) (string, bool) {
		value, ok := im.variables[name]
		return value, ok
	})
}

// file returns the host path of a file that the configuration names.
func (im *emqxImporter) file(name string) string { return im.onHost(im.absolute(name)) }

// absolute returns the absolute path of a configured file, as EMQX sees it.
func (im *emqxImporter) absolute(name string) string {
	if strings.HasPrefix(name, "$") {
		name = os.Expand(name, func(variable string) string {
			if variable == "EMQX_ETC_DIR" {
				return im.etc
			}
			return cmp.Or(im.variables[variable], "$"+variable)
		})
	}
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(filepath.Dir(im.etc), name)
}

// pem returns the path of a certificate or key file, or "" for none. An export contains the PEM text instead
// of a path, which is then written to a generated file.
func (im *emqxImporter) pem(n *hocon.Node, def, as string) string {
	switch text := n.Text(def); {
	case text == "":
		return ""
	case strings.Contains(text, "-----BEGIN "):
		return im.write("emqx-"+sanitizeName(as)+".pem", text)
	default:
		return im.file(text)
	}
}

// write adds a file to those that the import generates, and returns its path.
func (im *emqxImporter) write(name, text string) string {
	name = filepath.Join(im.dir, name)
	im.Files[name] = []byte(text)
	return name
}

// secret returns a password, which EMQX may keep in a file.
func (im *emqxImporter) secret(n *hocon.Node) string {
	name, inFile := strings.CutPrefix(n.Text(""), "file://")
	if !inFile {
		return name
	}
	text, err := textfile.Read(im.file(name))
	if err != nil {
		im.fail(n, "%v", err)
	}
	return strings.TrimSpace(string(text))
}
