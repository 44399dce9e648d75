// Package retainedmark lets a bridge recognize the retained messages that a remote Linnet sends for its SUBSCRIBE. With
// Retain As Published, MQTT gives them the same flags and Subscription Identifier as new messages.
package retainedmark

import "github.com/linnetmq/linnet/packets"

// ID is the highest Subscription Identifier. A marked message has it after that of its subscription.
const ID = 1<<28 - 1

// Request is the User Property with which a SUBSCRIBE asks for the mark. Other brokers, and releases before 0.7, ignore it.
var Request = packets.UserProperty{Key: "linnet-mark", Value: "retained"}
