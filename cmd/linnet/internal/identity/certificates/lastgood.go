package certificates

import (
	"cmp"
	"maps"
	"os"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// LastGood remembers the last valid content of each certificate pair, so that a cluster node can still become the leader while a
// renewal has replaced only half of one. It is not safe for concurrent use.
type LastGood struct {
	// Save writes a copy of a file, always to the same path. It is first called when a pair is needed and invalid.
	Save func(original string, content []byte) (path string, err error)

	pairs map[config.CertificatePair]*goodPair
}

type goodPair struct {
	watcher  *filewatch.Watcher
	contents map[string][]byte // by path; nil if the pair has never been valid
	copies   map[string]string // by path; nil unless they have been needed
	err      error
}

// Check reads the pairs that have changed, and returns the errors of those that were valid before.
func (g *LastGood) Check(cfg *config.Config) (err error) {
	if g.pairs == nil {
		g.pairs = map[config.CertificatePair]*goodPair{}
	}
	for _, files := range cfg.CertificatePairs() {
		p := g.pairs[files]
		if p == nil {
			p = &goodPair{watcher: filewatch.New(0, files.CertFile, files.KeyFile)}
			g.pairs[files] = p
		}
		if p.watcher.CheckNow() || p.contents == nil || p.err != nil {
			g.read(files, p)
		}
		if p.contents != nil {
			err = cmp.Or(err, p.err)
		}
	}
	return err
}

func (g *LastGood) read(files config.CertificatePair, p *goodPair) {
	for changed := true; changed; changed = p.watcher.CheckNow() {
		cert, errCert := os.ReadFile(files.CertFile)
		key, errKey := os.ReadFile(files.KeyFile)
		_, err := pemfile.Pair(files.CertFile, files.KeyFile)
		if p.err = cmp.Or(err, errCert, errKey); p.err == nil {
			p.contents = map[string][]byte{files.CertFile: cert, files.KeyFile: key}
		}
	}
	if p.err == nil && p.copies != nil { // listeners watch the copies, and so get the repaired pair
		p.err = g.save(p)
	}
}

func (g *LastGood) save(p *goodPair) (err error) {
	p.copies = map[string]string{}
	for path, content := range p.contents {
		if p.copies[path], err = g.Save(path, content); err != nil {
			return err
		}
	}
	return nil
}

// Substitutes returns the paths of valid copies, by those of the files of invalid pairs. The result is never nil.
func (g *LastGood) Substitutes(cfg *config.Config) map[string]string {
	all := map[string]string{}
	_ = g.Check(cfg) // each pair keeps its error
	for _, files := range cfg.CertificatePairs() {
		if p := g.pairs[files]; p.err != nil && g.save(p) == nil {
			maps.Copy(all, p.copies)
		}
	}
	return all
}
