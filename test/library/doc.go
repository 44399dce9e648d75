// Package library tests that the API works as a newcomer would expect. Its tests are typical programs that
// embed the broker, and use only public packages.
package library
