// Command dist builds the files of a release: archives, Debian packages, images, the Helm chart, and an SBOM
// for each binary. scripts/dist.sh and scripts/deb.sh run it:
//
//	dist -source DIR -out DIR [-version VERSION] [-trial] PLATFORM...
//
// It prints the path of each file. The output is reproducible for a given commit and Go version: nothing in
// it depends on the clock or the build host. It is a separate module, so that users of the library do not
// download its dependencies.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

func main() {
	var r release
	flag.StringVar(&r.source, "source", "", "`directory` of the repository")
	flag.StringVar(&r.out, "out", "", "`directory` for the files")
	flag.StringVar(&r.version, "version", "", "`version` in place of that of the commit")
	flag.BoolVar(&r.trial, "trial", false, "make only Debian packages, with your own Go settings: they are not reproducible")
	flag.Parse()
	if err := r.make(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func (r *release) make(names []string) (err error) {
	chosen, err := choose(names)
	if err != nil {
		return err
	}
	if r.source == "" || r.out == "" {
		return errors.New("name -source and -out")
	}
	if r.work, err = os.MkdirTemp("", "linnet-dist"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.work)) }()
	if err := errors.Join(r.identify(), os.MkdirAll(r.out, 0o755)); err != nil {
		return err
	}
	if _, err := r.goCommand(platform{}, "run", "./cmd/linnet/internal/command/manpage", r.work, r.version, r.time.Format("2006-01-02")); err != nil {
		return err
	}
	for _, p := range chosen {
		if err := r.makeFor(p); err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	if r.trial {
		return nil
	}
	if err := r.write("linnet-"+r.version+".tgz", r.chart); err != nil { // named as Helm does
		return err
	}
	return r.write("SHA256SUMS", r.checksums)
}

func (r *release) makeFor(p platform) error {
	b, err := r.build(p)
	if err != nil {
		return err
	}
	base := "linnet_" + r.version + "_"
	if p.debian != "" {
		err = r.write(base+p.debian+".deb", b.deb)
	}
	if err != nil || r.trial {
		return err
	}
	stem := base + p.os + "_" + p.label()
	if p.os == "windows" {
		err = r.write(stem+".zip", b.zip)
	} else {
		err = r.write(stem+".tar.gz", b.tarball)
	}
	err = errors.Join(err, r.write(stem+".cdx.json", b.sbom))
	if p.os == "linux" {
		err = errors.Join(err, r.write(base+"image_"+p.label()+".tar", b.brokerImage))
	}
	if p.homeAssistant != "" {
		err = errors.Join(err, r.write(base+"homeassistant_"+p.label()+".tar", b.appImage))
	}
	return err
}

// platform is a build target, with its names in Debian and Home Assistant.
type platform struct {
	os, arch              string
	debian, homeAssistant string // "" if the platform has no such package
}

var platforms = []platform{
	{"linux", "amd64", "amd64", "amd64"},
	{"linux", "arm64", "arm64", "aarch64"},
	{"linux", "arm", "armhf", ""}, // Home Assistant has dropped 32-bit support
	{os: "darwin", arch: "amd64"},
	{os: "darwin", arch: "arm64"},
	{os: "windows", arch: "amd64"},
	{os: "windows", arch: "arm64"},
}

func (p platform) String() string { return p.os + "/" + p.arch }

// label returns the architecture name used in file names.
func (p platform) label() string {
	if p.arch == "arm" {
		return "armv7"
	}
	return p.arch
}

// choose returns the platforms that are named, or all.
func choose(names []string) (chosen []platform, err error) {
	for _, name := range names {
		i := slices.IndexFunc(platforms, func(p platform) bool { return p.String() == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no platform %q: use some of %v", name, platforms)
		}
		chosen = append(chosen, platforms[i])
	}
	if chosen == nil {
		return platforms, nil
	}
	return chosen, nil
}

// path returns the path of a file in the repository.
func (r *release) path(name string) string { return filepath.Join(r.source, filepath.FromSlash(name)) }
