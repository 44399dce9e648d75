package redisclient

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/linnetmq/linnet/internal/hosts"
)

// Options change what a URL specifies. Zero fields leave it as it is.
type Options struct {
	// Authorities verify the certificates of the servers, instead of the system's CAs.
	Authorities *x509.CertPool
	// Timeout limits each dial, read and write. The deadline of a command's context always applies.
	Timeout time.Duration
	// Retries is how often a command is repeated after a network error; -1 means never.
	Retries int
	// Dials is how many attempts are made to open a connection.
	Dials int
}

// Servers are the servers in a URL.
type Servers interface {
	// IsSingle reports whether the URL has one host, and that is not a Sentinel. It may still belong to a Redis Cluster.
	IsSingle() bool
	// Find returns the address of the server to begin with: the master that a Sentinel names
	// (sentinel-clients.md of github.com/redis/docs), or a host that answers.
	Find(ctx context.Context) (address string, err error)
	// At returns a pool for the server at an address.
	At(address string) Pool
	// First returns a pool for the first host.
	First() Pool
	// All returns a Conn that follows the master that the Sentinels name, or else uses all nodes of a Redis Cluster.
	All() Conn
}

// ErrNoTLS is the error for Options.Authorities with a URL that does not use TLS.
var ErrNoTLS = errors.New("a CA is configured, but the URL does not use TLS; use a URL such as rediss://host:6379")

type servers struct {
	options *redis.Options // for the servers with the data; Addr is the first host
	hosts   hosts.List     // they are Sentinels if master is set
	master  string         // the name under which the Sentinels monitor the server

	sentinelUsername, sentinelPassword string
}

// Parse reads a URL like redis://user:password@host:6379/0, rediss:// or unix://, with the
// settings of go-redis. Multiple hosts are separated by commas. With ?master_name= they are
// Sentinels, whose login is in &sentinel_username= and &sentinel_password=. Errors never quote
// the URL, which contains a password.
func Parse(text string, o Options) (Servers, error) {
	port := "6379"
	if strings.Contains(text, "master_name=") {
		port = "26379"
	}
	invalid := fmt.Errorf("%w; use the form redis://user:password@host:6379/0", hosts.ErrSyntax)
	u, addresses, err := hosts.Parse(text, port)
	if errors.Is(err, hosts.ErrPassword) {
		return nil, err
	}
	if err != nil {
		return nil, invalid
	}
	s, q := new(servers), u.Query()
	for name, to := range map[string]*string{"master_name": &s.master, "sentinel_username": &s.sentinelUsername, "sentinel_password": &s.sentinelPassword} {
		*to = q.Get(name)
		q.Del(name)
	}
	u.RawQuery = q.Encode()
	if s.options, err = redis.ParseURL(u.String()); err != nil {
		return nil, invalid
	}
	if s.hosts.Names = addresses; len(addresses) == 0 || s.options.Network == "unix" {
		s.hosts.Names = []string{s.options.Addr}
	}
	if s.master == "" && s.sentinelUsername+s.sentinelPassword != "" {
		return nil, errors.New("master_name is required when Sentinel credentials are set")
	}
	if s.options.TLSConfig != nil && (len(addresses) > 1 || s.master != "") {
		s.options.TLSConfig.ServerName = "" // each has its own, which crypto/tls takes from the address
	}
	if err := s.apply(o); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *servers) apply(o Options) error {
	to := s.options
	if to.TLSConfig != nil {
		to.TLSConfig.RootCAs = o.Authorities
	} else if o.Authorities != nil {
		return ErrNoTLS
	}
	if o.Timeout != 0 {
		to.DialTimeout, to.ReadTimeout, to.WriteTimeout = o.Timeout, o.Timeout, o.Timeout
	}
	to.MaxRetries, to.DialerRetries = cmp.Or(o.Retries, to.MaxRetries), cmp.Or(o.Dials, to.DialerRetries)
	to.ContextTimeoutEnabled = true
	return nil
}

func (s *servers) IsSingle() bool { return s.master == "" && len(s.hosts.Names) == 1 }

func (s *servers) optionsAt(address string) *redis.Options {
	o := *s.options
	if address != o.Addr {
		o.Network, o.Addr = "tcp", address
	}
	return &o
}

func (s *servers) At(address string) Pool {
	client := redis.NewClient(s.optionsAt(address))
	return pool{conn{client}, client}
}

func (s *servers) First() Pool { return s.At(s.options.Addr) }

func (s *servers) All() Conn {
	o := s.options
	return conn{redis.NewUniversalClient(&redis.UniversalOptions{
		Addrs: s.hosts.Names, IsClusterMode: s.master == "",
		MasterName: s.master, SentinelUsername: s.sentinelUsername, SentinelPassword: s.sentinelPassword,
		Username: o.Username, Password: o.Password, DB: o.DB, TLSConfig: o.TLSConfig, Protocol: o.Protocol, ClientName: o.ClientName,
		DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout, WriteTimeout: o.WriteTimeout, PoolSize: o.PoolSize,
		MaxRetries: o.MaxRetries, DialerRetries: o.DialerRetries, ContextTimeoutEnabled: true,
	})}
}

func (s *servers) Find(ctx context.Context) (address string, err error) {
	if s.IsSingle() {
		return s.hosts.Names[0], nil
	}
	err = s.hosts.Try(ctx, func(ctx context.Context, host int) (err error) {
		address = s.hosts.Names[host]
		o := s.optionsAt(address)
		o.DialerRetries, o.MaxRetries = 1, -1
		if s.master != "" {
			address, err = s.askSentinel(ctx, o)
			return err
		}
		client := redis.NewClient(o)
		return errors.Join(client.Ping(ctx).Err(), client.Close())
	})
	return address, err
}

func (s *servers) askSentinel(ctx context.Context, o *redis.Options) (string, error) {
	o.Username, o.Password, o.DB = s.sentinelUsername, s.sentinelPassword, 0
	sentinel := redis.NewSentinelClient(o)
	defer sentinel.Close() //nolint:errcheck // the answer has come
	master, err := sentinel.GetMasterAddrByName(ctx, s.master).Result()
	switch {
	case errors.Is(err, redis.Nil) || err == nil && len(master) != 2:
		return "", fmt.Errorf("the Sentinel has no master named %q; check master_name", s.master)
	case err != nil:
		return "", err
	}
	return net.JoinHostPort(master[0], master[1]), nil
}

// Explain adds a hint to the error from a Sentinel that was mistaken for a data server.
func Explain(err error) error {
	if HasPrefix(err, "unknown command") {
		return fmt.Errorf("%w; if this is a Sentinel, add ?master_name= and the name of the master to the URL", err)
	}
	return err
}

// MovedTo returns the address in the reply of a server that does not own a key, "MOVED 3999 127.0.0.1:6381".
// IPv6 addresses have no brackets there, and an empty host means the host that was asked
// (https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#moved-redirection).
func MovedTo(err error, asked string) (address string, ok bool) {
	var slot int
	_, answer, _ := strings.Cut(err.Error(), "MOVED ")
	n, _ := fmt.Sscan(answer, &slot, &address)
	colon := strings.LastIndex(address, ":")
	if n != 2 || colon < 0 {
		return "", false
	}
	host := strings.Trim(address[:colon], "[]")
	if host == "" {
		if host, _, err = net.SplitHostPort(asked); err != nil {
			return "", false
		}
	}
	return net.JoinHostPort(host, address[colon+1:]), true
}
