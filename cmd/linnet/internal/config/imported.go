package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Imported describes what was and was not imported from another broker's file.
type Imported struct {
	Broker string
	File   string              // its name
	Notes  map[string][]string // how a key differs from the setting it came from, by its path
	Place  string              // the data directory, "" if the file names none
	Stays  bool                // the data stays in DefaultData anyway, where an earlier release left it

	Files map[string][]byte // generated files that the configuration needs, by path

	Missing  []string // important settings that have no equivalent
	Warnings []string // other things to review
	Unstored []string // what the other broker has stored that is not imported from Store.MosquittoDB
	Lost     []string // minor settings that have no equivalent
}

// StartupWarnings returns the warnings to show at startup.
func (im *Imported) StartupWarnings(c *Config) []string {
	all := slices.Concat(im.Missing, im.Warnings)
	old, err := filepath.Abs(DefaultData)
	switch {
	case err != nil || im.Place == "":
	case im.Stays && c.DataDir == DefaultData:
		all = append(all, fmt.Sprintf("the data stay in %s, where a broker has left them before. To use them wherever it is started, stop it and move them: %s. To begin with what Mosquitto has stored, start with --data %s.", old, moveCommand(old, im.Place), im.Place))
	case c.DataDir == im.Place && has(old, "store"):
		all = append(all, fmt.Sprintf("the data are in %s. Those in %s are not used: start with --data %s to have them.", im.Place, old, old))
	}
	return all
}

// HasData reports whether a broker has already run with the imported file, and left its data in the
// configured location. Data in DefaultData may be any broker's.
func (im *Imported) HasData(c *Config) bool {
	there := func(file string) bool {
		_, err := os.Stat(filepath.Join(c.DataDir, file))
		return err == nil
	}
	return there(MosquittoMark) || c.DataDir == im.Place && there("store")
}

// moveCommand returns the command that moves a directory to a path, even if a directory exists there:
// plain mv would move it inside.
func moveCommand(dir, dest string) string {
	backup := ""
	if _, err := os.Lstat(dest); err == nil {
		backup = "mv " + dest + " " + dest + ".old && "
	}
	return backup + "mv " + dir + " " + dest
}

// imported writes the comments that precede the keys of an import.
func (w *writer) imported(im *Imported) {
	w.line(0, "# Made by: linnet config import "+im.Broker+" "+printable(im.File))
	w.line(0, "# What is not here keeps Linnet's default: linnet config default prints all.")
	w.list("MISSING, and it matters:", im.Missing)
	w.list("Have a look at:", slices.Concat(im.Warnings, im.Unstored))
	w.list("Not taken over:", im.Lost)
}

// list writes strings below a title, if there are any.
func (w *writer) list(title string, items []string) {
	if len(items) == 0 {
		return
	}
	w.line(0, "#")
	w.line(0, "# "+title)
	for _, text := range items {
		w.line(0, "# - "+strings.Join(wrap(printable(text), lineWidth-4), "\n#   "))
	}
}
