package main

import (
	"os"
	"regexp"
	"testing"
)

func TestLibcDependency(t *testing.T) {
	t.Parallel()
	linked, err := os.ReadFile("/bin/ls")
	if err != nil {
		t.Fatal(err)
	}
	if got := libcDependency(linked); len(got) != 1 || !regexp.MustCompile(`^libc6 \(>= 2\.[1-9]\d\)$`).MatchString(got[0]) {
		t.Errorf("ls depends on %q, want a version of libc6", got)
	}
}
