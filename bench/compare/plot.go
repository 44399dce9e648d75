package main

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
)

// curve is a line chart with one line per broker.
type curve struct {
	title, across string
	column        column
	lines         []line
}

// line holds the results of one broker.
type line struct {
	broker string
	points []point
}

type point struct{ x, y float64 }

// curves returns the scaling plots by file name.
func (r *report) curves() map[string]*curve {
	beside := func(c *testCase) float64 { return float64(c.Config.Bystanders) }
	idle := func(c *testCase) float64 {
		if c.Config.Pattern != "connect" || c.Config.Filters == 0 || c.Transport != "" {
			return 0
		}
		return float64(c.Config.Subscribers)
	}
	all := map[string]*curve{
		"growth-subscriptions.svg": r.curve("CPU time of the broker per message, us", "subscriptions that do not match", cpu, beside),
		"growth-idle-memory.svg":   r.curve("Memory of the broker, MB", "idle connections with one subscription", memory, idle),
		"growth-idle-cpu.svg":      r.curve("CPU time of the broker, % of one CPU", "idle connections with one subscription", idleCPU, idle),
	}
	maps.Copy(all, r.ratesCurves())
	for name, c := range all {
		if len(c.lines) == 0 {
			delete(all, name)
		}
	}
	return all
}

// curve collects the medians of a column. x gives each case's position on the horizontal axis.
func (r *report) curve(title, across, name string, x func(*testCase) float64) *curve {
	c := &curve{title: title, across: across, column: columnNamed(name)}
	for _, b := range r.brokers {
		l := line{broker: b.Name}
		for i := range r.cases {
			y, ok := r.median(b.Name, r.cases[i].Name, c.column)
			if at := x(&r.cases[i]); ok && at > 0 {
				l.points = append(l.points, point{at, y})
			}
		}
		if len(l.points) > 1 {
			slices.SortFunc(l.points, func(a, b point) int { return int(a.x - b.x) })
			c.lines = append(c.lines, l)
		}
	}
	return c
}

// Dimensions of the plot, in pixels.
const (
	curveLeft   = 60
	curveTop    = 40
	curveWidth  = 520
	curveHeight = 280
	curveRight  = 130
	curveBottom = 50
)

// scale maps values to pixels. It is logarithmic if the values span a wide range.
type scale struct {
	low, high float64
	log       bool
	pixels    float64
}

func newScale(values []float64, pixels float64) scale {
	low, high := slices.Min(values), slices.Max(values)
	s := scale{high: high, pixels: pixels}
	if low > 0 && high/low > 20 {
		s.log, s.low, s.high = true, math.Pow(10, math.Floor(math.Log10(low))), math.Pow(10, math.Ceil(math.Log10(high)))
	}
	if s.high == s.low {
		s.high = s.low + 1
	}
	return s
}

func (s scale) at(v float64) float64 {
	if s.log {
		return s.pixels * math.Log(v/s.low) / math.Log(s.high/s.low)
	}
	return s.pixels * (v - s.low) / (s.high - s.low)
}

// ticks are the values with a label.
func (s scale) ticks() []float64 {
	var all []float64
	if s.log {
		for v := s.low; v <= s.high*1.01; v *= 10 {
			all = append(all, v)
		}
		return all
	}
	step := math.Pow(10, math.Floor(math.Log10(s.high-s.low)))
	if (s.high-s.low)/step < 3 {
		step /= 2
	}
	for v := s.low; v <= s.high*1.0001; v += step {
		all = append(all, v)
	}
	return all
}

// svg draws the plot.
func (c *curve) svg() []byte {
	var xs, ys []float64
	for _, l := range c.lines {
		for _, p := range l.points {
			xs, ys = append(xs, p.x), append(ys, p.y)
		}
	}
	x, y := newScale(xs, curveWidth), newScale(ys, curveHeight)
	var b bytes.Buffer
	width, height := curveLeft+curveWidth+curveRight, curveTop+curveHeight+curveBottom
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="11" role="img">`+"\n", width, height)
	fmt.Fprintf(&b, "<title>%s</title>\n<rect width=\"100%%\" height=\"100%%\" fill=\"#fff\"/>\n", escaped(c.title))
	fmt.Fprintf(&b, "<text x=\"8\" y=\"18\" font-size=\"14\" font-weight=\"bold\">%s</text>\n", escaped(c.title))
	fmt.Fprintf(&b, "<text x=\"%d\" y=\"%d\" text-anchor=\"middle\">%s</text>\n", curveLeft+curveWidth/2, height-10, escaped(c.across))
	for _, v := range x.ticks() {
		at := curveLeft + x.at(v)
		fmt.Fprintf(&b, "<path d=\"M%.1f %dV%d\" stroke=\"#ddd\"/><text x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%s</text>\n", at, curveTop, curveTop+curveHeight, at, curveTop+curveHeight+15, thousands(int(v)))
	}
	for _, v := range y.ticks() {
		at := curveTop + curveHeight - y.at(v)
		fmt.Fprintf(&b, "<path d=\"M%d %.1fH%d\" stroke=\"#ddd\"/><text x=\"%d\" y=\"%.1f\" text-anchor=\"end\">%.4g</text>\n", curveLeft, at, curveLeft+curveWidth, curveLeft-5, at+4, v)
	}
	for i, l := range c.lines {
		c.draw(&b, i, l, x, y)
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// draw draws one line and its entry in the legend.
func (c *curve) draw(b *bytes.Buffer, i int, l line, x, y scale) {
	colour := colors[i%len(colors)]
	var path bytes.Buffer
	for k, p := range l.points {
		px, py := curveLeft+x.at(p.x), curveTop+curveHeight-y.at(p.y)
		fmt.Fprintf(&path, "%c%.1f %.1f", "ML"[min(k, 1)], px, py)
		fmt.Fprintf(b, "<circle cx=\"%.1f\" cy=\"%.1f\" r=\"3\" fill=\"%s\"/>", px, py, colour)
	}
	fmt.Fprintf(b, "<path d=\"%s\" fill=\"none\" stroke=\"%s\" stroke-width=\"2\"/>\n", path.String(), colour)
	at := curveTop + 16*i
	fmt.Fprintf(b, "<rect x=\"%d\" y=\"%d\" width=\"10\" height=\"10\" fill=\"%s\"/><text x=\"%d\" y=\"%d\">%s</text>\n", curveLeft+curveWidth+15, at, colour, curveLeft+curveWidth+30, at+9, escaped(product(l.broker)))
}
