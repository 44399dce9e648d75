package upgradecheck

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestLimitsAboveDefaultBudget(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(512 << 20))
	for settings, want := range map[string]string{
		"":                              "",
		"queues: {maximum_bytes: 1GiB}": "queues.maximum_bytes",
		"capabilities: {maximum_packet_size: 100MiB}":                    "capabilities.maximum_packet_size",
		"{queues: {maximum_bytes: 1GiB}, limits: {memory_budget: none}}": "",
	} {
		got, err := limitsAboveDefaultBudget(t.Context(), installationOf(t, settings, nil))
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, %v", settings, got, err)
		}
	}
}
