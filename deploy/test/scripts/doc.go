// Package scripts tests the scripts that install test dependencies and publish a release. They run in a
// temporary directory, with fakes for apt, podman and helm.
package scripts
