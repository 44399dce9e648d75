package access

import (
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// byListener holds the files of listeners that have their own, and the general
// file for the others.
type byListener[F comparable] struct {
	key    string // the name of the setting, under access and in a listener
	pathOf func(l *config.Listener) string
	open   func(path string) (F, error)

	generalPath string
	general     F // the zero value if there is none
	files       atomic.Pointer[openFiles[F]]
}

// openFiles are the files for one list of listeners. They are replaced as a whole.
type openFiles[F comparable] struct {
	own     map[string]F // by listener
	byPath  map[string]F
	all     []F  // each once
	without bool // some client listener has no file at all
}

// init opens the files that a configuration names by a key of access and
// of its listeners, each once. The error lists every bad file.
func (b *byListener[F]) init(cfg *config.Config, key, general string, own func(l *config.Listener) string, open func(path string) (F, error)) error {
	b.key, b.generalPath, b.pathOf, b.open = key, general, own, open
	b.files.Store(new(openFiles[F]))
	apply, err := b.prepareListeners(cfg)
	apply()
	b.general = b.files.Load().byPath[general]
	return err
}

// prepareListeners opens the files that are not open yet. apply puts them into effect.
func (b *byListener[F]) prepareListeners(cfg *config.Config) (apply func(), err error) {
	var errs []error
	old, next := b.files.Load(), &openFiles[F]{own: map[string]F{}, byPath: map[string]F{}}
	once := func(key, path string) {
		if _, known := next.byPath[path]; known || path == "" {
			return
		}
		f, known := old.byPath[path]
		if !known {
			var err error
			f, err = b.open(path)
			errs = append(errs, annotateOpenError(cfg, key, err))
		}
		next.byPath[path], next.all = f, append(next.all, f)
	}
	once("access."+b.key, b.generalPath)
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if path := b.pathOf(l); path != "" {
			once(fmt.Sprintf("listeners[%d].%s", i, b.key), path)
			next.own[l.ID] = next.byPath[path]
		} else if l.ForClients() && b.generalPath == "" {
			next.without = true
		}
	}
	return func() { b.files.Store(next) }, errors.Join(errs...)
}

func (b *byListener[F]) all() []F { return b.files.Load().all }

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
	if own, ok := b.files.Load().own[listener]; ok {
		return own
	}
	return b.general
}
