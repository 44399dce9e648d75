// Package interop tests interoperability with third-party clients. It reimplements the scenarios of the
// Eclipse Paho interoperability suite as Go tests, with the broker settings that they need; the suite itself
// runs against linnet with scripts/paho.yaml. The separate module in clients drives real client libraries and
// programs.
package interop
