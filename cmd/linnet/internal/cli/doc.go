// Package cli holds what all linnet commands share: the standard streams, usage errors, exit codes, argument
// checks and the version. It does not depend on any command, or on MQTT. Only packages under cmd/linnet may
// use it.
package cli
