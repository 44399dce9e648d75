// Package loadgen is the load generator behind "linnet bench", bench/compare and bench/cluster. Run runs one
// pattern (one pair, fan-out, retained messages, ...) against a broker at a URL and returns the measurements.
// Main is the command line around it.
//
// It has its own MQTT client, which reads and writes many packets per system call. It verifies every message:
// a stamp in the payload holds the publisher, the sequence number and the scheduled time. A window limits the
// messages in flight, so a message that does not arrive was lost by the broker. Every run terminates after a
// duration, a count or an idle timeout.
//
// The package does not depend on the broker's code, and is not part of the module's stable API.
package loadgen
