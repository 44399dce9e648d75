// Package released checks two promises. The stored data of every release opens whole: each release has a directory in
// testdata with stores that it wrote. And what the manual of the last release shows keeps working, apart from the breaks
// in its breaks.txt: that release's directory also has the manual's Go programs, and lists of facts, one per line, about
// its commands, settings, routes and metrics. Only tests may use this package.
package released
