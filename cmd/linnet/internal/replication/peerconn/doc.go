// Package peerconn holds what the nodes of a cluster need for their connections to each other: mTLS
// credentials, and the copying of a proxied client's bytes. It depends on neither Raft nor MQTT.
package peerconn
