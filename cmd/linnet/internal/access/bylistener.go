package access

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// byListener holds the files of listeners that have their own, and the general
// file for the others.
type byListener[F comparable] struct {
	general F            // the zero value if there is none
	own     map[string]F // by listener
	all     []F          // each once
}

// openByListener opens the files that a configuration names by a key of access and
// of its listeners, each once. The error lists every bad file.
func openByListener[F comparable](cfg *config.Config, key, general string, own func(l *config.Listener) string, open func(path string) (F, error)) (byListener[F], error) {
	var none F
	var errs []error
	opened := map[string]F{"": none}
	once := func(key, path string) F {
		if _, known := opened[path]; !known {
			f, err := open(path)
			opened[path], errs = f, append(errs, annotateOpenError(cfg, key, err))
		}
		return opened[path]
	}
	files := byListener[F]{general: once("access."+key, general), own: map[string]F{}}
	for i := range cfg.Listeners {
		if f := once(fmt.Sprintf("listeners[%d].%s", i, key), own(&cfg.Listeners[i])); f != none {
			files.own[cfg.Listeners[i].ID] = f
		}
	}
	delete(opened, "")
	files.all = slices.Collect(maps.Values(opened))
	return files, errors.Join(errs...)
}

// annotateOpenError adds the option's name to the error for a file that cannot be opened. Errors inside a
// file already have its line numbers.
func annotateOpenError(cfg *config.Config, key string, err error) error {
	if _, missing := errors.AsType[*fs.PathError](err); missing {
		return cfg.KeyError(key, err)
	}
	return err
}

// of is the file for clients of a listener, the zero value if there is none.
func (b *byListener[F]) of(listener string) F {
	if own, ok := b.own[listener]; ok {
		return own
	}
	return b.general
}
