package main

import (
	"fmt"
	"slices"
	"strings"
)

// part is one "go test" command.
type part struct {
	name   string
	module string // its directory, if it is not the main module
	race   bool   // the only departure from the user's build settings, since each one costs minutes of compiling
	env    []string
	flags  []string
	// selects reports whether the part includes a test of its module. The default is all tests.
	selects func(declared) bool
	// likeShort means that only -short distinguishes the part from "make test". It runs the selected tests by name,
	// instead of their whole packages.
	likeShort bool
	// startsRaced means that the tests start the race-enabled build of linnet.
	startsRaced bool
}

// shuffle finds tests that depend on their order. Its seed is fixed, so that a commit gets the same order in every run.
const shuffle = "-shuffle=1"

// short is "make test". It is the only part that uses Go's result cache, which does not see third-party programs.
var short = part{name: "short", flags: []string{"-short"}}

// full is "make test-all". Long parts come first, so that no core is idle at the end.
var full = []part{
	{
		name: "raced", race: true, flags: []string{shuffle},
		selects: func(d declared) bool { return !inCore(d) && !startsPrograms(d) && !needsNoRaceDetector(d) },
	},
	{name: "programs", flags: []string{shuffle, "-p=1"}, selects: startsPrograms, startsRaced: true, likeShort: true},
	{name: "core", race: true, flags: []string{shuffle}, selects: inCore},
	// The other modules run without the race detector, because some client libraries have races of their own.
	// -mod=mod updates their go.mod to match ours, and "make tidy" detects an uncommitted update.
	{name: "browser", module: "dashboard/browser", flags: []string{"-mod=mod"}},
	// Tests that do not need or cannot use the race detector, which empties pools at random and is ten times slower,
	// and the full size of those that do less with it.
	{name: "unraced", selects: func(d declared) bool { return d.noRace || needsNoRaceDetector(d) || d.sized && !startsPrograms(d) }, likeShort: true},
	// Package mqtt once more, with a store behind every server.
	{name: "stored", env: []string{"LINNET_TEST_STORE=1"}, flags: []string{shuffle}, selects: inCore},
	{name: "clients", module: "test/interop/clients", flags: []string{"-mod=mod"}},
	{name: "examples", module: "examples", flags: []string{"-mod=mod"}},
	{name: "deploy", module: "deploy/test"},
	{name: "dist", module: "tools/dist", flags: []string{"-vet=off"}},
}

// inCore reports whether a test is one of package mqtt, in that package or in one of its subjects.
func inCore(d declared) bool { return d.Dir == "mqtt" || strings.HasPrefix(d.Dir, "mqtt/tests/") }

// withoutRaces are the directories of parsers, generators, state machines, commands and benchmark drivers. Either they
// start no goroutines, or they are not part of the product.
var withoutRaces = []string{
	"bench", "cmd/linnet/internal/base/revisions", "cmd/linnet/internal/config", "cmd/linnet/internal/imports",
	"cmd/linnet/internal/command/commanddocs", "cmd/linnet/internal/command/commands", "cmd/linnet/internal/command/manpage",
	"cmd/linnet/internal/command/setup", "cmd/linnet/internal/command/storecmd", "dashboard/internal/manual",
	"internal/emqxsql", "internal/erlang", "internal/redisclient", "mqtt/internal/dispatch", "packets",
}

func needsNoRaceDetector(d declared) bool {
	return slices.ContainsFunc(withoutRaces, func(dir string) bool { return strings.HasPrefix(d.Dir+"/", dir+"/") })
}

// startsPrograms reports whether the broker under test runs in another process, where the test's race detector
// would not see it.
func startsPrograms(d declared) bool {
	return strings.HasPrefix(d.Dir, "test/") && d.Dir != "test/interop"
}

// selectParts returns the parts with the given names. "all" stands for those of "make test-all".
func selectParts(names []string) ([]part, error) {
	switch {
	case slices.Equal(names, []string{short.name}):
		return []part{short}, nil
	case slices.Equal(names, []string{"all"}):
		return full, nil
	}
	var selected []part
	var known []string
	for _, p := range full {
		known = append(known, p.name)
		if slices.Contains(names, p.name) {
			selected = append(selected, p)
		}
	}
	if len(names) == 0 || len(selected) != len(names) {
		return nil, fmt.Errorf("cannot run %q: specify short, all, or some of these parts: %s", strings.Join(names, " "), strings.Join(known, " "))
	}
	return selected, nil
}

func (p part) includes(d declared) bool {
	return d.module == p.module && (p.selects == nil || p.selects(d))
}

// selection returns the part's packages, relative to its module, and its tests.
func (p part) selection(tests []declared) (packages []string, ids []testID) {
	for _, d := range tests {
		if p.includes(d) {
			packages = append(packages, "./"+strings.TrimPrefix(strings.TrimPrefix(d.Dir, p.module), "/"))
			ids = append(ids, d.testID)
		}
	}
	slices.Sort(packages)
	return slices.Compact(packages), ids
}
