package config

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Entry is what is known about one key.
type Entry struct {
	Key         string // path; an element of a list is written [N]
	Type        string
	Allowed     string
	Default     string // "" if there is none
	Change      string // what makes a change take effect: reload or restart
	Environment string
	Doc         string
	Holds       bool // it holds further keys and no value of its own
}

// Reference lists every key in the order of the file.
func Reference() []Entry { return slices.Clone(reference()) }

var reference = sync.OnceValue(buildReference)

func buildReference() []Entry {
	var all []Entry
	var add func(path string, k *Key)
	add = func(path string, k *Key) {
		e := Entry{
			Key: path, Type: typeOf(k.Value), Allowed: allowed(k.Value), Holds: !isSetting(k),
			Change: "reload", Doc: k.doc, Default: defaultText(k.Value), Environment: environmentName(path),
		}
		if restart.of(path) {
			e.Change = "restart"
		}
		all = append(all, e)
		if list, ok := k.Value.(*mappingList); ok {
			list.fresh().walk(path+"[N]", add)
		}
	}
	new(Config).keys().walk("", add)
	return all
}

func defaultText(v Value) string {
	if s, ok := v.(*Scalar); ok {
		return s.def
	}
	return ""
}

// section is a mapping of the reference and the keys of its own.
type section struct {
	name, doc string
	keys      []Entry
}

// sections are the mappings that have keys of their own, in the order of the file.
func sections() []*section {
	all := []*section{{name: "Top-level settings"}}
	byPath := map[string]*section{"": all[0]}
	for _, e := range Reference() {
		if e.Holds {
			s := &section{name: e.Key, doc: e.Doc}
			all = append(all, s)
			byPath[e.Key], byPath[e.Key+"[N]"] = s, s
			continue
		}
		s := byPath[parent(e.Key)]
		s.keys = append(s.keys, e)
	}
	return all
}

// Markdown is the reference as a page: which mapping has which keys, then a table for
// each mapping. A mapping that mostly repeats an earlier one links to it.
func Markdown() string {
	var b strings.Builder
	b.WriteString(pageHead + "\n| Section | Settings |\n| --- | --- |\n")
	all := sections()
	for _, s := range all {
		fmt.Fprintf(&b, "| %s | %s |\n", s.link(), keyNames(s.keys))
	}
	for i, s := range all {
		fmt.Fprintf(&b, "\n## %s\n", s.name)
		if s.doc != "" {
			fmt.Fprintf(&b, "\n%s\n", escape(s.doc))
		}
		if original, shared := s.repeated(all[:i]); original != nil {
			fmt.Fprintf(&b, "\nThese settings are the same as in %s: %s.\n", original.link(), keyNames(shared))
			s.keys = slices.DeleteFunc(s.keys, original.has) // so that no later section links here for them
		}
		if len(s.keys) > 0 {
			b.WriteString("\n| Setting | Default | Allowed values | Applied on | Description |\n| --- | --- | --- | --- | --- |\n")
		}
		for i := range s.keys {
			b.WriteString(s.keys[i].row())
		}
	}
	return b.String()
}

// repeated returns the earlier section that has the most rows of s, and their keys.
// It returns nil unless those are more than half of the rows.
func (s *section) repeated(earlier []*section) (original *section, shared []Entry) {
	for _, other := range earlier {
		same := slices.DeleteFunc(slices.Clone(s.keys), func(e Entry) bool { return !other.has(e) })
		if len(same) > max(len(shared), len(s.keys)/2) {
			original, shared = other, same
		}
	}
	return original, shared
}

// has reports whether the section has a key with exactly the same row as e.
func (s *section) has(e Entry) bool {
	return slices.ContainsFunc(s.keys, func(own Entry) bool { return lastName(own.Key) == lastName(e.Key) && own.row() == e.row() })
}

func (s *section) link() string {
	return fmt.Sprintf("[%s](#%s)", strings.NewReplacer("[", `\[`, "]", `\]`, "_", `\_`).Replace(s.name), anchor(s.name))
}

// unitExamples removes the examples of durations and sizes, which the head of the page gives once.
var unitExamples = strings.NewReplacer(", such as 10s", "", ", such as 64KiB or 1MiB", "")

// row returns the key's row in the table of its section.
func (e *Entry) row() string {
	return fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", lastName(e.Key), code(e.Default), escape(unitExamples.Replace(e.Allowed)), e.Change, escape(e.Doc))
}

func keyNames(keys []Entry) string {
	names := make([]string, len(keys))
	for i := range keys {
		names[i] = code(lastName(keys[i].Key))
	}
	return strings.Join(names, ", ")
}

// IsTopLevel reports whether a name is that of a top-level setting or section.
// That includes the members section, so that such a file gets MembersRemoved.
func IsTopLevel(name string) bool {
	return name == membersSection || new(Config).keys().named(name) != nil
}

func lastName(key string) string { return key[strings.LastIndex(key, ".")+1:] }

// anchor is the name that GitHub gives a heading.
func anchor(heading string) string {
	return strings.NewReplacer(" ", "-", "[", "", "]", "", ".", "").Replace(strings.ToLower(heading))
}

func code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

// pages matches the documentation pages that a string names.
var pages = regexp.MustCompile(`docs/(\w+/[\w-]+\.md)`)

// escape keeps a string from being taken for Markdown, and makes links of the pages it names.
func escape(text string) string {
	return pages.ReplaceAllString(strings.NewReplacer("|", `\|`, "*", `\*`, "_", `\_`, "<", "&lt;").Replace(text), "[$1](../$1)")
}

// fileLinks matches the links that escape creates.
var fileLinks = regexp.MustCompile(`\[\w+/[\w-]+\.md\]\(`)

// withTitles replaces file names in link text with the titles of those pages, which it reads from docs.
func withTitles(page string, docs fs.FS) (string, error) {
	for _, link := range fileLinks.FindAllString(page, -1) {
		name := strings.Trim(link, "[](")
		text, err := fs.ReadFile(docs, name)
		if err != nil {
			return "", err
		}
		line, _, _ := strings.Cut(string(text), "\n")
		title, ok := strings.CutPrefix(strings.TrimSpace(line), "# ")
		if !ok {
			return "", fmt.Errorf("%s does not start with a title", name)
		}
		page = strings.ReplaceAll(page, link, "["+title+"](")
	}
	return page, nil
}

// Lookup lists a key and those below it; "" means all. The numbers of lists may
// be left out: listeners.tls.
func Lookup(key string) ([]Entry, error) {
	plain := strings.NewReplacer("[N]", "", "[]", "")
	wanted := indexes.ReplaceAllString(plain.Replace(key), "")
	var found []Entry
	var known []string
	for _, e := range Reference() {
		path := plain.Replace(e.Key)
		known = append(known, path)
		if wanted == "" || path == wanted || strings.HasPrefix(path, wanted+".") {
			found = append(found, e)
		}
	}
	if len(found) > 0 {
		return found, nil
	}
	if meant := suggestKey("", wanted, known); meant != "" {
		return nil, fmt.Errorf("unknown setting %s; %s", key, meant)
	}
	return nil, fmt.Errorf("unknown setting %s; run linnet config doc to list all settings", key)
}

var indexes = regexp.MustCompile(`\[[0-9]+\]`)

// Lines returns the documentation of a key in human-readable form.
func (e *Entry) Lines() []string {
	lines := wrap(e.Doc, 96)
	if e.Holds {
		return lines
	}
	lines = append(lines, wrap("allowed: "+e.Allowed, 96)...)
	if e.Default != "" {
		lines = append(lines, "default: "+e.Default)
	}
	return append(lines, "environment: "+e.Environment, "applied on: "+e.Change)
}
