package main

import (
	"bytes"
	"compress/gzip"
	"debug/elf"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb" // of nfpm only this part is compiled
	"github.com/goreleaser/nfpm/v2/files"
)

const (
	docs     = "/usr/share/doc/linnet/"
	defaults = "/etc/default/linnet"
)

const copyright = `Copyright %d The Linnet authors, %s

Linnet is licensed under the Apache License, Version 2.0: see /usr/share/common-licenses/Apache-2.0.
NOTICES.gz beside this file has the licenses of what the program contains from others.
`

// overrides silences the lintian warnings that do not apply to a Go binary that is not uploaded to Debian.
const overrides = `linnet: statically-linked-binary [usr/bin/linnet]
linnet: initial-upload-closes-no-bugs *
`

// debFiles returns the files of the Debian package.
func (b *build) debFiles() *entries {
	e := new(entries)
	e.add("/usr/bin/linnet", 0o755, b.program)
	e.copy("/usr/lib/systemd/system/linnet.service", b.path("deploy/systemd/linnet.service"))
	e.copy(defaults, b.path("deploy/deb/default"))
	for _, page := range e.manPages(b.work) {
		e.add("/usr/share/man/man1/"+filepath.Base(page)+".gz", 0o644, compressDoc(e.read(page)))
	}
	e.copy("/usr/share/bash-completion/completions/linnet", filepath.Join(b.work, "linnet.bash"))
	e.add("/usr/share/lintian/overrides/linnet", 0o644, []byte(overrides))
	e.add(docs+"copyright", 0o644, fmt.Appendf(nil, copyright, b.time.Year(), b.homepage()))
	e.add(docs+"NOTICES.gz", 0o644, compressDoc(notices(b.modules)))
	e.add(docs+"changelog.gz", 0o644, compressDoc(e.read(b.path("CHANGELOG.md"))))
	e.add(docs+"changelog.Debian.gz", 0o644, compressDoc(fmt.Appendf(nil, "linnet (%s-1) stable; urgency=medium\n\n  * Built from commit %s.\n\n -- %s  %s\n",
		strings.Replace(b.version, "-", "~", 1), b.commit, b.maintainer, b.time.Format(time.RFC1123Z))))
	e.copy(docs+"examples/linnet.socket", b.path("deploy/systemd/linnet.socket"))
	return e
}

// compressDoc compresses a document as Debian policy requires.
func compressDoc(text []byte) []byte { return compressed(text, gzip.BestCompression) }

// libcDependency returns the version of glibc that a binary needs, as a Debian dependency. Only a trial with cgo needs any.
func libcDependency(program []byte) []string {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return nil
	}
	symbols, _ := file.ImportedSymbols() // a static binary has no such table
	newest := -1
	for _, s := range symbols {
		var minor int
		if _, err := fmt.Sscanf(s.Version, "GLIBC_2.%d", &minor); err == nil {
			newest = max(newest, minor)
		}
	}
	if newest < 0 {
		return nil
	}
	return []string{fmt.Sprintf("libc6 (>= 2.%d)", newest)}
}

func (b *build) deb(w io.Writer) error {
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "linnet", Arch: b.debian, Platform: "linux", Version: b.version, VersionSchema: "semver", Release: "1", MTime: b.time,
		Section: "net", Priority: "optional", Maintainer: b.maintainer, Homepage: b.homepage(),
		Description: "MQTT broker for MQTT 3.1, 3.1.1 and 5.0\nSupports TCP, TLS, WebSocket, QUIC and Unix sockets. A single binary that\nincludes publish, subscribe and benchmark clients.",
		Overridables: nfpm.Overridables{
			Depends:    append([]string{"adduser"}, libcDependency(b.program)...),
			Recommends: []string{"ca-certificates"},
			Scripts:    nfpm.Scripts{PostInstall: b.path("deploy/deb/postinst"), PreRemove: b.path("deploy/deb/prerm"), PostRemove: b.path("deploy/deb/postrm")},
		},
	})
	packaged := b.debFiles()
	if packaged.err != nil {
		return packaged.err
	}
	for i, e := range packaged.all {
		content := &files.Content{ // nfpm can only read content from files
			Source: filepath.Join(b.work, strconv.Itoa(i)), Destination: e.name,
			FileInfo: &files.ContentFileInfo{Mode: fs.FileMode(e.mode), MTime: b.time},
		}
		if e.name == defaults {
			content.Type = files.TypeConfigNoReplace
		}
		if err := os.WriteFile(content.Source, e.content, 0o600); err != nil {
			return err
		}
		info.Contents = append(info.Contents, content)
	}
	return deb.Default.Package(info, w)
}
