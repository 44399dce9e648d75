package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// stresserCases run the third-party tool mqtt-stresser, so that the ranking does not depend on our load
// generator alone.
func stresserCases(path string) []testCase {
	var all []testCase
	for qos := range byte(2) {
		for _, n := range []int{10, 100} {
			count := 10_000
			if qos > 0 {
				count = 2000 // its client waits for every acknowledgement
			}
			all = append(all, testCase{
				Name:   fmt.Sprintf("mqtt-stresser, %d clients x %s messages, QoS %d", n, thousands(count), qos),
				Config: loadgen.Config{Pattern: stresserPattern, Publishers: n, QoS: qos, Count: int64(count)}, tool: path,
			})
		}
	}
	return all
}

const (
	stresserPattern = "mqtt-stresser"
	stresserTimeout = 2 * time.Minute
)

// stress runs mqtt-stresser against a broker. The broker's CPU time covers the whole life of its process.
func stress(ctx context.Context, c *testCase, i *instance) *loadgen.Result {
	res := &loadgen.Result{Pattern: c.Config.Pattern, QoS: c.Config.QoS, Publishers: c.Config.Publishers}
	path, err := filepath.Abs(c.tool)
	if err != nil {
		res.Error = err.Error()
		return res
	}
	ctx, cancel := context.WithTimeout(ctx, stresserTimeout)
	defer cancel()
	qos := strconv.Itoa(int(c.Config.QoS))
	cmd := exec.CommandContext(ctx, path, "-broker", i.url, "-no-progress", //nolint:gosec // what the user named
		"-num-clients", strconv.Itoa(c.Config.Publishers), "-num-messages", strconv.FormatInt(c.Config.Count, 10),
		"-publisher-qos", qos, "-subscriber-qos", qos, "-rampup-delay", "0s", "-timeout", "60s", "-global-timeout", "100s")
	start := time.Now()
	out, err := cmd.CombinedOutput()
	res.Seconds = time.Since(start).Seconds()
	i.stop()
	if err == nil {
		err = readStresser(string(out), res)
	}
	if err != nil {
		res.Error = fmt.Sprintf("mqtt-stresser: %v: %s", err, out)
		return res
	}
	res.MessagesPerSecond = float64(res.Received) / res.Seconds
	used := i.process.CPUTime()
	res.BrokerCPU = used.Seconds() * 1e6 / float64(max(1, res.Received))
	return res
}

var (
	stresserTotals = regexp.MustCompile(`(Published|Received) Messages: +(\d+)`)
	stresserRates  = regexp.MustCompile(`(Fastest|Slowest|Median): (\d+) msg/sec`)
)

// readStresser reads its summary.
func readStresser(out string, res *loadgen.Result) error {
	totals, rates := stresserTotals.FindAllStringSubmatch(out, -1), stresserRates.FindAllStringSubmatch(out, -1)
	if len(totals) != 2 || len(rates) != 6 {
		return fmt.Errorf("cannot parse the summary")
	}
	res.Published, _ = strconv.ParseInt(totals[0][2], 10, 64) // digits
	res.Received, _ = strconv.ParseInt(totals[1][2], 10, 64)  // likewise
	res.Expected = res.Published
	res.Lost = res.Expected - res.Received
	for i, m := range rates {
		what := "publish "
		if i >= 3 {
			what = "receive "
		}
		value, _ := strconv.ParseFloat(m[2], 64) // digits
		res.Figures = append(res.Figures, loadgen.Figure{Name: what + strings.ToLower(m[1]), Value: value, Unit: "1/s"})
	}
	return nil
}
