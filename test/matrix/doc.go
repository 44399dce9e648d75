// Package matrix tests every way to publish and to receive against every control, such as a ban or a full
// queue, with and without a restart. It runs the real program.
//
// Plain publishing and subscribing are the reference. No other way may give a client what the plain
// way refuses, and none may silently lose what the plain way delivers. The ways are the rows of
// writeWays and readWays, and the controls those of controls.
//
// The flag -program tests another build, such as an earlier release. The flag -edge runs the controls
// through an edge node, which otherwise only the control "edge node" does.
package matrix
