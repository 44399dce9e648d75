package config

import "sync"

// fileText is the content of the file that a configuration and its copies were parsed from.
type fileText struct {
	raw []byte

	mu    sync.Mutex
	lists map[List]writtenList // parsed on demand
}

// writtenList is a list as the file has it.
type writtenList struct {
	list    *mappingList
	entries map[string]writtenEntry // by name; only those whose text can stand alone
}

type writtenEntry struct {
	index int
	text  string
}

// written returns one of the file's lists, which is empty if its layout cannot be edited.
func (f *fileText) written(l List) writtenList {
	f.mu.Lock()
	defer f.mu.Unlock()
	if known, ok := f.lists[l]; ok {
		return known
	}
	w := writtenList{entries: map[string]writtenEntry{}}
	if text, err := ReadList(l, "", f.raw); err == nil {
		w.list = l.in(text.config)
		for i, e := range text.entries {
			if !usesAnchors(e.node) && !usesEnvTag(e.node) {
				w.entries[e.Name] = writtenEntry{i, e.Text}
			}
		}
	}
	if f.lists == nil {
		f.lists = map[List]writtenList{}
	}
	f.lists[l] = w
	return w
}
