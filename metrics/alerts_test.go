package metrics_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// documentedAlarms returns the names in the manual's lists of alarms.
func documentedAlarms(t *testing.T) (names []string) {
	t.Helper()
	listed, name := regexp.MustCompile("(?m)^(?:- \\*\\*.*|\\| `[^|]*)"), regexp.MustCompile("`([a-z_0-9]+)`")
	text, err := os.ReadFile("../docs/reference/alarms.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "# Alarms\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, match := range name.FindAllStringSubmatch(strings.Join(listed.FindAllString(section, -1), "\n"), -1) {
		names = append(names, match[1])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestManualListsEveryAlarm(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	documented, found := documentedAlarms(t), 0
	literal := regexp.MustCompile(`(?:apitypes\.Alarm\{+\s*Name|\balarm): +"([a-z_0-9]+)"`)
	err := filepath.WalkDir("../cmd/linnet/internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range literal.FindAllSubmatch(source, -1) {
			if found++; string(match[1]) != "test" && !slices.Contains(documented, string(match[1])) {
				t.Errorf("%s raises %s, which docs/reference/alarms.md does not list", path, match[1])
			}
		}
		return err
	})
	if err != nil || found < 50 {
		t.Errorf("found %d alarms, error %v", found, err)
	}
}

// Each alarm fires exactly one alert of its severity, even if only one scrape sees it, active or just ended.
func TestEveryAlarmFiresOneAlert(t *testing.T) {
	t.Parallel()
	type object = map[string]any
	var series, alerts []object
	for _, name := range documentedAlarms(t) {
		for _, metric := range []string{"linnet_alarms", "linnet_alarms_ended"} {
			for severity, critical := range map[string]bool{"warning": false, "critical": true} {
				instance := metric + "-" + severity
				series = append(series, object{"series": fmt.Sprintf(`%s{instance=%q, alarm=%q, critical="%t"}`, metric, instance, name, critical), "values": "_ 1 stale"})
				alerts = append(alerts, object{"labels": fmt.Sprintf(`{instance=%q, alarm=%q, severity=%q}`, instance, name, severity), "value": 1})
			}
		}
	}
	rules, err := filepath.Abs("../deploy/prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	const fired = `count by (instance, alarm, severity) (count_over_time(ALERTS{alertstate="firing"}[5m]))`
	text, _ := json.Marshal(object{"rule_files": []string{rules}, "evaluation_interval": "1m", "tests": []object{{
		"interval": "1m", "input_series": series, "promql_expr_test": []object{{"expr": fired, "eval_time": "4m", "exp_samples": alerts}},
	}}})
	file := filepath.Join(t.TempDir(), "test.yml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "", "test", "rules", file)
}
