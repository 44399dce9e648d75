// Package embedding has the tests for what an embedder uses: the life cycle, options, hooks, access control and inline clients.
package embedding

import (
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
