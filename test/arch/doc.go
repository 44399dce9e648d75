// Package arch tests the architecture: which layer may import which (layers.go), who may use a third-party module
// (modules.go), that every package has a doc comment, a few source rules that no linter checks (source.go), and which
// files may change a session's counters or take its lock (owners_test.go). It exports nothing.
package arch
