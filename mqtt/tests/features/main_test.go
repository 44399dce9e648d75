// Package features has the tests for consumer groups, collectors, delayed messages, message history, tenants, statistics and administration.
package features

import (
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
