package bridges

import (
	"crypto/sha256"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
)

// digest represents the contents of the bridges' files (secrets and certificates), which
// may change while the file names do not.
type digest [sha256.Size]byte

// digestOf reads the files of bridges. An unreadable file is reported by the code that needs it.
func digestOf(all ...config.Bridge) digest {
	var paths []string
	for i := range all {
		paths = append(paths, all[i].Files()...)
	}
	return digestOfFiles(paths)
}

func digestOfFiles(paths []string) digest {
	h := sha256.New()
	for _, path := range paths {
		inside, _ := os.ReadDir(path) // none, if it is a file
		names := []string{path}
		for _, e := range inside {
			names = append(names, filepath.Join(path, e.Name()))
		}
		for _, name := range names {
			text, _ := textfile.ReadBytes(name)
			sum := sha256.Sum256(text)
			h.Write(sum[:])
		}
	}
	return digest(h.Sum(nil))
}
