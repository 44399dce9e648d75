package stderrlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachMessageIsLimited(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	stderr := os.Stderr
	os.Stderr = file
	first, second := New(), New().With("server", 2)
	os.Stderr = stderr
	synctest.Test(t, func(*testing.T) {
		for range 50 {
			first.Warn("frequent")
			second.Warn("frequent")
		}
		first.Error("rare")
		first.Info("routine")
		<-time.After(period)
		first.Warn("frequent")
	})
	text, _ := os.ReadFile(file.Name())
	for word, want := range map[string]int{"frequent": linesPerPeriod + 1, "rare": 1, "routine": 0, "suppressed=95": 1} {
		if got := strings.Count(string(text), word); got != want {
			t.Errorf("%s is logged %d times, want %d", word, got, want)
		}
	}
}
