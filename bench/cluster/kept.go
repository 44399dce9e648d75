//go:build unix

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
)

// compareKept measures a failover under TLS clients with durable sessions, which are connected to edge nodes.
func (o options) compareKept(ctx context.Context, out io.Writer, programs []string) error {
	for range o.rounds {
		for _, program := range programs {
			if err := o.measureKept(ctx, out, program); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o options) measureKept(ctx context.Context, out io.Writer, program string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	password, file, err := o.users(ctx, program)
	if err != nil {
		return err
	}
	g, all := &group{program: program, profiles: o.profiles, passwords: file, edges: o.edges}, make(clients, o.clients)
	defer func() { all.close(); err = errors.Join(err, g.stop()) }()
	if err := g.start(ctx, dataNodes); err != nil {
		return err
	}
	secure := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // the benchmark's own nodes
	err = inParallel(len(all), func(i int) error {
		conn, err := secure.DialContext(ctx, "tcp", g.entrance(i))
		if id := fmt.Sprint("device", i); err == nil {
			all[i], err = rawclient.Connect(ctx, conn, &packets.Connect{
				Version: packets.V311, ClientID: id, UsernameFlag: true, Username: id, PasswordFlag: true, Password: []byte(password),
			})
		}
		return err
	})
	if err != nil {
		return err
	}
	<-time.After(settleTime)
	leader, waiting := g.nodes[0], all[len(all)-1]
	g.nodes = g.nodes[1:]
	if err := leader.Kill(); err != nil {
		return err
	}
	ping := func(c *rawclient.Conn) error {
		return errors.Join(c.SetDeadline(time.Now().Add(time.Minute)), c.Request(&packets.Pingreq{}))
	}
	var ready, served time.Time
	err = inParallel(2, func(i int) (err error) {
		if i == 0 {
			err, ready = g.nodes[0].Await(ctx, g.findLeader), time.Now()
		} else {
			err, served = ping(waiting), time.Now()
		}
		return err
	})
	var kept atomic.Int64
	err = errors.Join(err, inParallel(len(all), func(i int) error {
		if ping(all[i]) == nil {
			kept.Add(1)
		}
		return ctx.Err()
	}))
	printLine(out, "%s: kept %d of %d; after the leader was ready, a waiting client was served in %.2f s (target: 1 s), and all in %.2f s",
		program, kept.Load(), len(all), served.Sub(ready).Seconds(), time.Since(ready).Seconds())
	return err
}
