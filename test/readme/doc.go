// Package readme tests the examples in README.md and docs/. It extracts the fenced code blocks, compiles the
// Go programs as a user of the module would, and runs the marked blocks. CONTRIBUTING.md describes the
// markers. It uses the broker only as a binary.
package readme
