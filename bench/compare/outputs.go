package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Other commands measure the features. This file runs them, and reads the results from what they print.

// feature is a table that compares Linnet with itself.
type feature struct {
	id       string
	head     []string
	commands []command
}

// command is a line for the shell, and the rows that it measures.
type command struct {
	line string
	rows []outputRow
}

// outputRow finds a row in a command's output. Each group of the pattern is a cell: a number, a duration, which is
// converted to microseconds, or nothing. A divisor other than 0 converts the cells to the unit of the table.
type outputRow struct {
	label, pattern string
	divisor        float64
}

// featureRun holds the results of all features. They can be measured on another day than the comparison.
type featureRun struct {
	Date    string   `json:"date"`
	Machine string   `json:"machine"`
	Commit  string   `json:"commit"`
	Outputs []output `json:"outputs"`
}

// output is what one run of a command printed.
type output struct {
	Command string   `json:"command"`
	Run     int      `json:"run"`
	Lines   []string `json:"lines"`
	Error   string   `json:"error,omitempty"`
}

// cells returns the row's values by column.
func (row *outputRow) cells(o *output) (map[int]float64, error) {
	groups := regexp.MustCompile("(?m)" + row.pattern).FindStringSubmatch(strings.Join(o.Lines, "\n"))
	if groups == nil {
		return nil, fmt.Errorf("run %d of %s printed nothing that matches %s", o.Run, o.Command, row.pattern)
	}
	cells := map[int]float64{}
	for i, text := range groups[1:] {
		if text == "" {
			continue
		}
		v, err := parseCell(text)
		if err != nil {
			return nil, fmt.Errorf("run %d of %s, row %q: %w", o.Run, o.Command, row.label, err)
		}
		cells[i] = v / max(row.divisor, 1)
	}
	return cells, nil
}

// parseCell returns a number, or a duration in microseconds.
func parseCell(text string) (float64, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return float64(d) / float64(time.Microsecond), nil
	}
	return strconv.ParseFloat(text, 64)
}

// outputsOf returns the recorded runs of a command.
func (r *report) outputsOf(line string) []output {
	return slices.DeleteFunc(slices.Clone(r.Features.Outputs), func(o output) bool { return o.Command != line })
}

// measureFeatures builds ./linnet, and runs the commands of all features.
func (r *report) measureFeatures(ctx context.Context, o *options, progress io.Writer) error {
	if _, err := runInShell(ctx, "go build ./cmd/linnet", progress); err != nil {
		return err
	}
	if len(r.Features.Outputs) == 0 {
		r.Features = r.began
	}
	var commands []command
	for i := range features {
		commands = append(commands, features[i].commands...)
	}
	return r.measureCommands(ctx, commands, o, progress)
}

// measureCommands performs the missing runs of the commands, and saves the results after each. A run that fails is
// recorded as such, and does not stop the others.
func (r *report) measureCommands(ctx context.Context, commands []command, o *options, progress io.Writer) (failures error) {
	for run := 1; run <= o.runs; run++ {
		for _, c := range commands {
			if slices.ContainsFunc(r.outputsOf(c.line), func(o output) bool { return o.Run == run }) {
				continue
			}
			printf(progress, "%s %d/%d  %s\n", time.Now().Format(time.TimeOnly), run, o.runs, c.line)
			printed, err := c.measure(ctx, run, progress)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				printed.Error, failures = err.Error(), errors.Join(failures, err)
			}
			r.Features.Outputs = append(r.Features.Outputs, printed)
			if err := r.save(o.out); err != nil {
				return err
			}
		}
	}
	return failures
}

// measure runs the command once, and checks that its output has all rows.
func (c *command) measure(ctx context.Context, run int, progress io.Writer) (output, error) {
	lines, err := runInShell(ctx, c.line, progress)
	printed := output{Command: c.line, Run: run, Lines: lines}
	for i := 0; i < len(c.rows) && err == nil; i++ {
		_, err = c.rows[i].cells(&printed)
	}
	return printed, err
}

// runInShell returns the lines of a command's standard output, and shows them with its standard error.
func runInShell(ctx context.Context, line string, progress io.Writer) ([]string, error) {
	if os.Geteuid() == 0 {
		line = strings.TrimPrefix(line, "sudo ") // which need not be installed
	}
	cmd := exec.CommandContext(ctx, "sh", "-c", line) //nolint:gosec // a constant of this program
	cmd.Stderr = progress
	out, err := cmd.Output()
	printf(progress, "%s", out)
	if err != nil {
		err = fmt.Errorf("%s: %w", line, err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' || r == '\r' }), err
}
