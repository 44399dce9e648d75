package mqtt_test

import (
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
