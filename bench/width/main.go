// Command width runs each feature through the command line and the API at two sizes, and reports the operations whose
// cost grows faster than their job. The cost is the CPU time of the broker and the command together. It needs Linux.
//
//	go run ./bench/width ./linnet
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// factor is the ratio of the two sizes.
	factor = 10
	// The most that the cost may grow, if the job grows with the size, and if it stays the same.
	growingLimit, sameLimit = 12, 2
	// floor is the least cost that a ratio is computed from. Below it, background work and garbage collection dominate.
	floor = 50 * time.Millisecond
)

// row is an operation's cost at both sizes.
type row struct {
	area, operation string
	small, large    time.Duration
	limit           float64
}

func (r row) growth() float64 { return float64(r.large) / float64(max(r.small, floor)) }

func main() {
	only := flag.String("areas", "", "comma-separated areas to measure; default all")
	scale := flag.Float64("scale", 1, "multiplies all sizes")
	flag.Parse()
	selected := slices.DeleteFunc(slices.Clone(areas), func(a area) bool {
		return *only != "" && !slices.Contains(strings.Split(*only, ","), a.name)
	})
	if flag.NArg() != 1 || *scale <= 0 || len(selected) == 0 {
		fmt.Fprintln(os.Stderr, "usage: width [-areas LIST] [-scale NUMBER] LINNET; the areas are in areas.go")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Stdout, flag.Arg(0), selected, *scale); err != nil {
		fmt.Fprintln(os.Stderr, "width:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, program string, selected []area, scale float64) error {
	program, err := filepath.Abs(program)
	if err != nil {
		return err
	}
	var rows []row
	var failures []error
	for _, a := range selected {
		size := max(2, int(scale*float64(a.size)))
		small, err := a.measure(ctx, program, size)
		var large []time.Duration
		if err == nil {
			large, err = a.measure(ctx, program, factor*size)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", a.name, err))
			continue
		}
		for i, o := range a.operations {
			rows = append(rows, row{fmt.Sprintf("%s %d/%d", a.name, size, factor*size), o.text, small[i], large[i], o.limit})
		}
	}
	return errors.Join(append(failures, report(out, rows))...)
}

// report prints the rows, the worst first, and returns an error if any exceeds its limit.
func report(out io.Writer, rows []row) error {
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(b.growth()/b.limit, a.growth()/a.limit) })
	text, missed := fmt.Sprintf("%-26s %9s %9s %7s %6s  %s\n", "area and sizes", "small", "large", "growth", "limit", "operation"), 0
	for _, r := range rows {
		if r.growth() > r.limit {
			missed++
		}
		text += fmt.Sprintf("%-26s %9v %9v %7.1f %6.0f  %s\n",
			r.area, r.small.Round(time.Millisecond), r.large.Round(time.Millisecond), r.growth(), r.limit, r.operation)
	}
	if _, err := io.WriteString(out, text); err != nil || missed == 0 {
		return err
	}
	return fmt.Errorf("%d of %d operations exceed their limit", missed, len(rows))
}
