package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/linnetmq/linnet/packets"
)

const devices = 200

// readings returns what devices of four kinds publish, each about once a minute. Every measured value has random
// noise, and the sequence is the same in every run.
func readings(n int) []packets.Publish {
	r := rand.New(rand.NewPCG(1, 2))
	var level [devices]float64 // scales a device's values
	var counter [devices]int
	for d := range devices {
		level[d], counter[d] = 0.5+r.Float64(), r.IntN(1_000_000)
	}
	at := time.Date(2027, 1, 4, 6, 0, 0, 0, time.UTC)
	all := make([]packets.Publish, n)
	for i := range all {
		d := r.IntN(devices)
		at = at.Add(time.Duration(r.ExpFloat64() * float64(time.Minute/devices)))
		counter[d]++
		around := func(typical float64) float64 { return typical * level[d] * (1 + 0.05*r.NormFloat64()) }
		stamp := at.Format("2006-01-02T15:04:05.000Z")
		var kind string
		var payload []byte
		switch d % 4 {
		case 0:
			state := []string{"running", "running", "running", "idle", "starting"}[r.IntN(5)]
			kind, payload = "pump", fmt.Appendf(nil, `{"time":%q,"flow":%.1f,"pressure":%.2f,"rpm":%.0f,"motor_temp":%.1f,"state":%q}`,
				stamp, around(120), around(4), around(1450), around(55), state)
		case 1:
			kind, payload = "meter", fmt.Appendf(nil, `{"ts":%d,"voltage":[%.1f,%.1f,%.1f],"current":[%.2f,%.2f,%.2f],"energy_wh":%d}`,
				at.UnixMilli(), around(230), around(230), around(230), around(12), around(12), around(12), counter[d]*137)
		case 2:
			kind, payload = "tank", fmt.Appendf(nil, `{"time":%q,"level":%.3f,"ph":%.2f,"turbidity":%.2f,"seq":%d}`,
				stamp, around(3), around(7), around(1), counter[d])
		default:
			kind, payload = "climate", fmt.Appendf(nil, `{"ts":%d,"temperature":%.2f,"humidity":%.1f,"battery":%.2f,"rssi":%.0f,"door_open":%t}`,
				at.Unix(), around(18), around(55), around(3), around(-70), r.IntN(20) == 0)
		}
		all[i] = packets.Publish{Topic: fmt.Sprintf("bench/north/tele/%s%d", kind, d), Payload: payload, QoS: 1, PacketID: 1}
	}
	return all
}
