package config

import "testing"

func TestBridgeRate(t *testing.T) {
	t.Parallel()
	const aws = "addresses: ['mqtts://x-ats.iot.eu-west-1.amazonaws.com:8883']"
	for settings, want := range map[string]int{
		aws:                                  90,
		aws + ", maximum_rate: 20":           20,
		aws + ", maximum_rate: off":          0,
		"addresses: ['mqtts://example.com']": 0,
	} {
		c, err := Parse("f", []byte("bridges: [{name: b, mqtt: {topics: [{filter: a}], "+settings+"}}]"))
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Bridges[0].MQTT.Rate(); got != want {
			t.Errorf("%s: the rate is %d, want %d", settings, got, want)
		}
	}
}
