// Package config defines the settings of a broker process. Config holds the values, and one table, in the
// files keys*.go, gives each key's name, type, bounds, default and meaning (key.go, scalar.go). Everything
// otherwise is driven by that table.
//
// A configuration is loaded in layers, each of which overrides the previous one:
//
//   - Default resets every key to its default.
//   - Parse decodes the YAML file (decode.go), and then the LINNET_* environment variables (environment.go).
//   - The caller applies its flags, and calls Validate (validate.go) to check the combination.
//
// The decoder records where each value came from, so that all errors can be reported together with their
// positions, as Problems. At a reload, Changes compares two configurations, and Keep restores the values that
// need a restart (changes.go). The reference, the JSON Schema and the default file are generated from the
// table by "make config-docs".
//
// Package serve acts on the settings. Package migrate reads other brokers' files, and describes their keys
// with the same types. This package does not handle the command line or run anything.
package config
