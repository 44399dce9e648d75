// Package crash verifies that acknowledged data survives a crash. Run drives a broker with random MQTT
// clients over real connections, kills it at random moments, restarts it on the remaining data, and has a
// Checker compare what was acknowledged with what was delivered.
//
// The clients record everything they send and receive in one totally ordered history. The Checker implements
// the rules without using the broker's code, so it can also check constructed histories. A Broker is a
// process that is killed (Process), a group of processes (Cluster), or an in-process server on a
// simulated disk that loses unsynced writes (InProcess).
//
// run.go has the main loop, client.go and behavior.go the clients, and checker.go the rules.
// docs/dev/crash-tests.md describes the scenarios. Only tests and the commands in the subdirectories may use
// this package.
package crash
