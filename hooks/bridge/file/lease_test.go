package file_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/file"
	"github.com/linnetmq/linnet/hooks/bridge/internal/leasetest"
)

func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	target, err := file.New(file.Options{Directory: t.TempDir(), Name: "x"})
	if err != nil {
		t.Fatal(err)
	}
	leasetest.Run(t, target, "a")
}
