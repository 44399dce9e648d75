// Package redis is an authentication backend for package auth that reads users and permissions from Redis, in
// the key layout of comqtt, EMQX or mosquitto-go-auth.
package redis

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/internal/redisclient"
)

// Options specifies the server and the key names.
type Options struct {
	// URL has the form redis://user:password@host:6379/0, rediss:// or unix://. Comma-separated
	// hosts are servers of a Redis Cluster, or Sentinels if ?master_name= follows.
	URL string
	// Layout is Comqtt if empty.
	Layout Layout
	// Users is the key of the hash with all users, default comqtt-auth. With the EMQX layout it
	// is the prefix of each user's key, <Users>:<user>; default mqtt_user.
	Users string
	// Rights is the key prefix of the hashes with each user's permissions, <Rights>:<user>; default
	// comqtt-acl, or mqtt_acl with the EMQX layout.
	Rights string
	// ByClientID identifies users by their ClientID instead of a username.
	ByClientID bool
	// Authorities are the CAs that verify the server's certificate for rediss://; nil
	// means the system's.
	Authorities *x509.CertPool

	directory.Options
}

// New returns a Source for package auth. It does not wait for the server.
func New(o Options) (*directory.Source, error) {
	o.Name = cmp.Or(o.Name, "redis")
	// A connection may turn out to be closed, so a command gets a second try.
	servers, err := redisclient.Parse(o.URL, redisclient.Options{Authorities: o.Authorities, Retries: 1, Dials: 1})
	if errors.Is(err, redisclient.ErrNoTLS) {
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: server URL: %w", o.Name, err)
	}
	b := &backend{servers: servers, byClientID: o.ByClientID}
	if b.layout, err = o.layout(); err != nil {
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	b.client = servers.First()
	if !servers.IsSingle() {
		b.useAllServers()
	}
	return directory.New(b, o.Options)
}

type backend struct {
	servers    redisclient.Servers
	layout     layout
	byClientID bool

	mu     sync.Mutex
	client redisclient.Conn // of the first host
	multi  redisclient.Conn // replaces client for a cluster or Sentinels; otherwise nil
}

func (b *backend) current() redisclient.Conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.multi != nil {
		return b.multi
	}
	return b.client
}

// useAllServers switches to the master that the Sentinels name, or else to the nodes of a cluster.
func (b *backend) useAllServers() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.multi == nil {
		b.multi = b.servers.All()
	}
}

// Key returns the username, or the ClientID.
func (b *backend) Key(r *auth.Request) string {
	if b.byClientID {
		return r.ClientID
	}
	return r.Username
}

// Lookup reads a user and its permissions in one round trip. A server that redirects is part of a cluster.
func (b *backend) Lookup(ctx context.Context, r *auth.Request) (*directory.User, error) {
	user, err := b.lookup(ctx, b.Key(r))
	if redisclient.HasPrefix(err, "MOVED") || redisclient.HasPrefix(err, "ASK") {
		b.useAllServers()
		user, err = b.lookup(ctx, b.Key(r))
	}
	return user, classify(err)
}

func (b *backend) lookup(ctx context.Context, name string) (*directory.User, error) {
	pipeline := b.current().Pipeline()
	read := b.layout(ctx, pipeline, name)
	if err := pipeline.Send(ctx); err != nil {
		return nil, err
	}
	return read()
}

// Ping checks that the server answers.
func (b *backend) Ping(ctx context.Context) error { return classify(b.current().Do(ctx, "ping").Err()) }

// Close closes the connections.
func (b *backend) Close() error {
	if c := b.current(); c != b.client {
		return errors.Join(c.Close(), b.client.Close())
	}
	return b.client.Close()
}

// classify distinguishes errors in one query, such as a key of the wrong type, from
// those of an unavailable server.
func classify(err error) error {
	if redisclient.HasPrefix(err, "WRONGTYPE") || redisclient.HasPrefix(err, "NOPERM") {
		return fmt.Errorf("%w: %w", directory.ErrNoAnswer, err)
	}
	return redisclient.Explain(err)
}

var _ directory.Backend = (*backend)(nil)
