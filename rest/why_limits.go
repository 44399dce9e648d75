package rest

import (
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// checkLimits asks the server whether the message is within its limits, and those of the publisher's listener.
func (d *diagnosis) checkLimits() {
	dryRun := d.server.DryRun()
	// The QoS limit does not apply to every publisher, and MQTT 3.1.1 has the smaller packets.
	anyPublisher := d.message(packets.V311, d.in.Topic)
	anyPublisher.QoS = 0
	serverErr := dryRun.CheckMessage(dryRun.NewClient("", "", ""), anyPublisher)

	publisher, version := d.publisherClient(dryRun)
	if publisher == nil {
		if serverErr != nil {
			d.addFinding("size", false, "the broker refuses the message: %v", serverErr)
		}
		return
	}
	topic := d.in.Topic
	if local, ok := publisher.Namespace().Local(topic); ok {
		topic = local
	}
	if err := dryRun.CheckMessage(publisher, d.message(version, topic)); err != nil {
		check := "size"
		if serverErr == nil {
			check = "publisher"
		}
		d.addFinding(check, false, "the broker refuses the message on the publisher's listener %s: %v", publisher.Listener(), err)
	}
}

// publisherClient returns the publisher's connection, or a client like its last one. It returns nil if the publisher is
// unknown.
func (d *diagnosis) publisherClient(dryRun mqtt.DryRunner) (*mqtt.Client, packets.Version) {
	clientID := d.in.Publisher
	if clientID == "" {
		return nil, 0
	}
	if c, ok := d.server.Client(clientID); ok {
		return c, c.Version()
	}
	past := d.recorder.Connections(clientID, func(c *recorder.Connection) bool { return !c.Refused })
	if len(past) == 0 {
		return nil, 0
	}
	last, version := &past[0], packets.V311
	if last.Protocol == format.Protocol(packets.V5) {
		version = packets.V5
	}
	return dryRun.NewClient(clientID, last.Username, last.Listener), version
}

// message describes the smallest PUBLISH that can carry the message.
func (d *diagnosis) message(version packets.Version, topic string) mqtt.MessageSummary {
	packetSize := max(d.in.Size, publishSize(version, d.in.QoS, len(topic), d.in.Size)) // the sum may overflow
	return mqtt.MessageSummary{PacketSize: uint(packetSize), PayloadSize: uint(d.in.Size), QoS: d.in.QoS}
}
