// Package testkit holds the helpers that the tests of package mqtt share: a [Disk] that fails, a [Scenario] that
// crashes and restarts a server, hooks written as functions, and checks of what a client receives.
// The tests are in package mqtt, if they need its internals, and otherwise in mqtt/tests, by subject.
//
// A helper that only one package uses belongs in that package, because a change here recompiles all of them.
package testkit
