// Package redisclient reads the addresses of Redis servers, as written in the configuration:
// one server, some nodes of a Redis Cluster, or the Sentinels that know a master.
package redisclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/linnetmq/linnet/internal/hosts"
)

// Servers describes the servers in a URL.
type Servers struct {
	// Options are for the servers with the data; Addr is the first host.
	Options *redis.Options
	// Hosts lists all hosts in the URL. They are Sentinels if Master is set.
	Hosts hosts.List
	// Master is the name under which the Sentinels monitor the server. SentinelUsername and SentinelPassword
	// are the credentials for the Sentinels.
	Master, SentinelUsername, SentinelPassword string
}

// Parse reads a URL like redis://user:password@host:6379/0, rediss:// or unix://, with the
// settings of go-redis. Multiple hosts are separated by commas. With ?master_name= they are
// Sentinels, whose login is in &sentinel_username= and &sentinel_password=. Errors never quote
// the URL, which contains a password.
func Parse(text string) (*Servers, error) {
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
	s, q := new(Servers), u.Query()
	for name, to := range map[string]*string{"master_name": &s.Master, "sentinel_username": &s.SentinelUsername, "sentinel_password": &s.SentinelPassword} {
		*to = q.Get(name)
		q.Del(name)
	}
	u.RawQuery = q.Encode()
	if s.Options, err = redis.ParseURL(u.String()); err != nil {
		return nil, invalid
	}
	if s.Hosts.Names = addresses; len(addresses) == 0 || s.Options.Network == "unix" {
		s.Hosts.Names = []string{s.Options.Addr}
	}
	if s.Master == "" && s.SentinelUsername+s.SentinelPassword != "" {
		return nil, errors.New("master_name is required when Sentinel credentials are set")
	}
	if s.Options.TLSConfig != nil && (len(addresses) > 1 || s.Master != "") {
		s.Options.TLSConfig.ServerName = "" // each has its own, which crypto/tls takes from the address
	}
	return s, nil
}

// At returns the Options for the server at an address.
func (s *Servers) At(address string) *redis.Options {
	o := *s.Options
	if address != o.Addr {
		o.Network, o.Addr = "tcp", address
	}
	return &o
}

// Find returns the address of the server to begin with: the master that a Sentinel names
// (sentinel-clients.md of github.com/redis/docs), or a host that answers.
func (s *Servers) Find(ctx context.Context) (address string, err error) {
	if s.Master == "" && len(s.Hosts.Names) == 1 {
		return s.Hosts.Names[0], nil
	}
	err = s.Hosts.Try(ctx, func(ctx context.Context, host int) (err error) {
		address = s.Hosts.Names[host]
		o := s.At(address)
		o.DialerRetries, o.MaxRetries, o.ContextTimeoutEnabled = 1, -1, true
		if s.Master != "" {
			address, err = s.askSentinel(ctx, o)
			return err
		}
		client := redis.NewClient(o)
		return errors.Join(client.Ping(ctx).Err(), client.Close())
	})
	return address, err
}

func (s *Servers) askSentinel(ctx context.Context, o *redis.Options) (string, error) {
	o.Username, o.Password, o.DB = s.SentinelUsername, s.SentinelPassword, 0
	sentinel := redis.NewSentinelClient(o)
	defer sentinel.Close() //nolint:errcheck // the answer has come
	master, err := sentinel.GetMasterAddrByName(ctx, s.Master).Result()
	switch {
	case errors.Is(err, redis.Nil) || err == nil && len(master) != 2:
		return "", fmt.Errorf("the Sentinel has no master named %q; check master_name", s.Master)
	case err != nil:
		return "", err
	}
	return net.JoinHostPort(master[0], master[1]), nil
}

// Explain adds a hint to the error from a Sentinel that was mistaken for a data server.
func Explain(err error) error {
	if redis.HasErrorPrefix(err, "unknown command") {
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
