package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"strconv"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// fillStore stores 100,000 retained messages.
func fillStore(ctx context.Context, i *instance) error {
	return retain(ctx, client.Options{URL: i.url, Inflight: 1000}, 100_000, 100_000)
}

// ageStore replaces 500 retained messages again and again, as the devices of a home do over hours.
func ageStore(ctx context.Context, i *instance) error {
	unverified := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // the certificate was generated for this run
	return retain(ctx, client.Options{URL: i.url, TLS: unverified, Username: "sensor0", Password: []byte("secret0"), Inflight: 100}, 200_000, 500)
}

// retain publishes count retained QoS 1 messages of 256 random bytes, to a number of topics in rotation.
func retain(ctx context.Context, o client.Options, count, topics int) error {
	c, err := client.Dial(ctx, o)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // everything is acknowledged by then
	pk := packets.Publish{QoS: 1, Retain: true, Payload: make([]byte, 256)}
	var last *client.Flow
	for n := range count {
		pk.Topic = "kept/" + strconv.Itoa(n%topics)
		_, _ = rand.Read(pk.Payload) // crypto/rand never fails
		if last, err = c.Start(ctx, &pk); err != nil {
			return err
		}
	}
	return last.Wait(ctx)
}
