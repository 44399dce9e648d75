package main

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/CycloneDX/cyclonedx-go"
	"github.com/google/licensecheck"
)

// module is a third-party dependency of the binary.
type module struct {
	path, version string
	files         map[string][]byte // license and notice files, by name
}

var legalFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([-_][\w-]+)?(\.md|\.txt)?$`)

// modules lists the dependencies of a platform's binary, including the standard library, with the license
// files in or above the packages that are used.
func (r *release) modules(p platform) ([]module, error) {
	env, err := r.goCommand(p, "env", "GOVERSION", "GOROOT")
	if err != nil {
		return nil, err
	}
	version, root, _ := strings.Cut(env, "\n")
	list, err := r.goCommand(p, "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}}\t{{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}", "./cmd/linnet")
	if err != nil {
		return nil, err
	}
	found := map[string]module{}
	for line := range strings.Lines(fmt.Sprintf("stdlib\t%s\t%s\t%[2]s\n", version, root) + list) {
		f := strings.Split(strings.TrimSpace(line), "\t")
		if len(f) != 4 {
			continue
		}
		if _, known := found[f[0]]; !known {
			found[f[0]] = module{f[0], f[1], map[string][]byte{}}
		}
		if err := found[f[0]].collect(f[2], f[3]); err != nil {
			return nil, err
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b module) int { return strings.Compare(a.path, b.path) }), nil
}

// collect reads the license files from a package's directory up to the module's root.
func (m module) collect(root, dir string) error {
	for ; strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
		files, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, f := range files {
			if f.IsDir() || !legalFile.MatchString(f.Name()) {
				continue
			}
			path := filepath.Join(dir, f.Name())
			if m.files[filepath.ToSlash(path[len(root)+1:])], err = os.ReadFile(path); err != nil {
				return err
			}
		}
	}
	if len(m.files) == 0 {
		return fmt.Errorf("%s has no license in %s, so it may not be passed on", m.path, root)
	}
	return nil
}

// notices returns the license texts that must be distributed with the binary.
func notices(modules []module) []byte {
	var b bytes.Buffer
	b.WriteString("Linnet contains the Go modules below, unchanged. \"go mod download MODULE@VERSION\" gets their source code,\n" +
		"and https://go.dev/dl/ has that of stdlib.\n")
	for _, m := range modules {
		for _, name := range slices.Sorted(maps.Keys(m.files)) {
			fmt.Fprintf(&b, "\n======== %s@%s: %s\n\n%s\n", m.path, m.version, name, bytes.TrimSpace(m.files[name]))
		}
	}
	return b.Bytes()
}

// licenses returns the SPDX identifiers of a module's licenses.
func (m module) licenses() *cyclonedx.Licenses {
	ids := map[string]bool{}
	for _, text := range m.files {
		for _, match := range licensecheck.Scan(text).Match {
			if !match.IsURL && !strings.HasPrefix(match.ID, "GooglePatent") { // SPDX has no identifier for Google's patent grant
				ids[match.ID] = true
			}
		}
	}
	all := cyclonedx.Licenses{}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		all = append(all, cyclonedx.LicenseChoice{License: &cyclonedx.License{ID: id}})
	}
	return &all
}

// sbom writes the software bill of materials, in CycloneDX.
func (b *build) sbom(w io.Writer) error {
	component := func(kind cyclonedx.ComponentType, path, version string, licenses *cyclonedx.Licenses) cyclonedx.Component {
		url := "pkg:golang/" + path + "@" + strings.ReplaceAll(strings.TrimPrefix(version, "go"), "+", "%2B")
		return cyclonedx.Component{Type: kind, BOMRef: url, PackageURL: url, Name: path, Version: version, Licenses: licenses}
	}
	own := component(cyclonedx.ComponentTypeApplication, b.module, "v"+b.version,
		&cyclonedx.Licenses{{License: &cyclonedx.License{ID: "Apache-2.0"}}})
	own.Hashes = &[]cyclonedx.Hash{{Algorithm: cyclonedx.HashAlgoSHA256, Value: digest(b.program)}}
	var parts []cyclonedx.Component
	var refs []string
	for _, m := range b.modules {
		part := component(cyclonedx.ComponentTypeLibrary, m.path, m.version, m.licenses())
		parts, refs = append(parts, part), append(refs, part.BOMRef)
	}
	bom := cyclonedx.NewBOM()
	bom.Metadata = &cyclonedx.Metadata{Timestamp: b.time.Format(time.RFC3339), Component: &own}
	bom.Components, bom.Dependencies = &parts, &[]cyclonedx.Dependency{{Ref: own.BOMRef, Dependencies: &refs}}
	return cyclonedx.NewBOMEncoder(w, cyclonedx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cyclonedx.SpecVersion1_6)
}
