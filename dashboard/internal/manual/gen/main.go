// Command gen writes the manual as a web site into a folder, for publishing:
//
//	go run ./dashboard/internal/manual/gen bin/site
//
// It is run in the repository, whose dashboard lends the site its look.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/dashboard/internal/manual"
)

func main() {
	if err := write(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func write(args []string) error {
	if len(args) != 1 {
		return errors.New("name the folder to write to")
	}
	files, err := manual.Files(os.DirFS("dashboard/static"))
	if err != nil {
		return err
	}
	for name, text := range files {
		path := filepath.Join(args[0], filepath.FromSlash(name))
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o644)); err != nil { //nolint:gosec // everybody may read it
			return err
		}
	}
	return nil
}
