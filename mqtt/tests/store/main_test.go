// Package store has the tests for durable sessions and the commit path, with crashes and a disk that fails.
package store

import (
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
