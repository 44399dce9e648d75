// Package spec has the tests for the normative statements of MQTT, and for the known defects of other brokers.
package spec

import (
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
