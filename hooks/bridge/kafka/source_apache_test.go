//go:build acceptance

//acceptance:part kafka

package kafka_test

import (
	"os"
	"testing"
)

func TestApacheKafkaAsSource(t *testing.T) {
	a := startApache(t)
	killSourceAndKafka(t, os.Getenv(program), a.plain, a, 12)
}
