// Package released checks backward compatibility with every release. Each release has a directory in
// testdata, with stores that it wrote and with lists of facts, one per line, about its exported API, commands
// and flags, configuration keys and management API. A test fails if a fact no longer holds. Only tests may
// use this package.
package released
