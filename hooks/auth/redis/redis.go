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

	client "github.com/redis/go-redis/v9"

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
	servers, err := redisclient.Parse(o.URL)
	if err != nil {
		return nil, fmt.Errorf("%s: server URL: %w", o.Name, err)
	}
	options := servers.Options
	if options.TLSConfig != nil {
		options.TLSConfig.RootCAs = o.Authorities
	} else if o.Authorities != nil {
		return nil, fmt.Errorf("%s: a CA is configured, but the URL does not use TLS; use a URL such as rediss://host:6379", o.Name)
	}
	options.MaxRetries = 1 // on a connection that turns out to be closed
	options.DialerRetries = 1
	options.ContextTimeoutEnabled = true
	b := &backend{servers: servers, byClientID: o.ByClientID}
	if b.layout, err = o.layout(); err != nil {
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	b.client = client.NewClient(options)
	if servers.Master != "" || len(servers.Hosts.Names) > 1 {
		b.useAllServers()
	}
	return directory.New(b, o.Options)
}

type backend struct {
	servers    *redisclient.Servers
	layout     layout
	byClientID bool

	mu     sync.Mutex
	client *client.Client         // of the first host
	multi  client.UniversalClient // replaces client for a cluster or Sentinels; otherwise nil
}

func (b *backend) current() client.UniversalClient {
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
	if b.multi != nil {
		return
	}
	s, o := b.servers, b.servers.Options
	b.multi = client.NewUniversalClient(&client.UniversalOptions{
		Addrs: s.Hosts.Names, IsClusterMode: s.Master == "",
		MasterName: s.Master, SentinelUsername: s.SentinelUsername, SentinelPassword: s.SentinelPassword,
		Username: o.Username, Password: o.Password, DB: o.DB, TLSConfig: o.TLSConfig, Protocol: o.Protocol, ClientName: o.ClientName,
		DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout, WriteTimeout: o.WriteTimeout, PoolSize: o.PoolSize,
		MaxRetries: o.MaxRetries, DialerRetries: o.DialerRetries, ContextTimeoutEnabled: true,
	})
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
	if client.HasErrorPrefix(err, "MOVED") || client.HasErrorPrefix(err, "ASK") {
		b.useAllServers()
		user, err = b.lookup(ctx, b.Key(r))
	}
	return user, classify(err)
}

func (b *backend) lookup(ctx context.Context, name string) (*directory.User, error) {
	pipeline := b.current().Pipeline()
	read := b.layout(ctx, pipeline, name)
	commands, err := pipeline.Exec(ctx)
	if err != nil && !errors.Is(err, client.Nil) {
		return nil, err
	}
	for _, c := range commands { // Exec returns only the first error
		if err := c.Err(); err != nil && !errors.Is(err, client.Nil) {
			return nil, err
		}
	}
	return read()
}

// Ping checks that the server answers.
func (b *backend) Ping(ctx context.Context) error { return classify(b.current().Ping(ctx).Err()) }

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
	if client.HasErrorPrefix(err, "WRONGTYPE") || client.HasErrorPrefix(err, "NOPERM") {
		return fmt.Errorf("%w: %w", directory.ErrNoAnswer, err)
	}
	return redisclient.Explain(err)
}

var _ directory.Backend = (*backend)(nil)
