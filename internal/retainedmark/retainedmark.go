// Package retainedmark lets a bridge learn two things from a remote Linnet that MQTT does not tell it: which retained
// messages answer its SUBSCRIBE, and whether more will follow. Other brokers, and releases before 0.7, ignore the request.
package retainedmark

import "github.com/linnetmq/linnet/packets"

// ID is the highest Subscription Identifier. A marked message has it after that of its subscription.
const ID = 1<<28 - 1

var (
	// Request is the User Property with which a SUBSCRIBE asks for ID. It, or an UNSUBSCRIBE, also asks for Pending.
	Request = packets.UserProperty{Key: "linnet-mark", Value: "retained"}
	// Pending is the User Property of a SUBACK or UNSUBACK while the session has retained messages to send.
	Pending = packets.UserProperty{Key: "linnet-retained", Value: "pending"}
)
