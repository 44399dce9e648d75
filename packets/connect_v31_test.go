package packets

import "testing"

func TestWillFlagsWithoutAWill(t *testing.T) {
	t.Parallel()
	for protocol, valid := range map[string]bool{"\x00\x06MQIsdp\x03": true, "\x00\x04MQTT\x04": false} {
		for _, flags := range []string{"\x0a", "\x22"} { // Will QoS 1, and Will Retain
			if _, err := Decode(0x10, []byte(protocol+flags+"\x00\x3c\x00\x01c"), V311); (err == nil) != valid {
				t.Errorf("%q with flags %x: %v", protocol, flags, err)
			}
		}
	}
}
