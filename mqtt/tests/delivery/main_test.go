// Package delivery has the tests for connections, routing, queues, windows, retained messages and shared subscriptions.
package delivery

import (
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
