// Package installations tests that an installation of a release keeps working, unedited, with the current
// program. It starts the program on files and data that the release has written, repeats the tasks of an operator
// and of devices, and requires the results that the release gave after a restart on the same data.
//
// The package has only tests. docs/dev/installations.md describes its files and its tasks.
package installations
