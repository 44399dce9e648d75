// Gen prints the conformance report, from the statements and the tags in the tests. Run it in the root of the
// repository, as "make conformance" does.
package main

import (
	"fmt"
	"os"

	"github.com/linnetmq/linnet/test/conformance"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
}

func run() error {
	results, err := conformance.Check(os.DirFS("."))
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(conformance.Report(results))
	return err
}
