// Package redisclient connects to the Redis servers in a URL: one server, some nodes of a Redis Cluster, or the
// Sentinels that know a master.
//
// It is the only package that imports go-redis, and its exported names lead to none of that module's types. The compiler
// generates about 2,900 method wrappers, in five seconds, for every package that can reach redis.Client, even through an
// unexported field or an inlined function. TestRedisTypesAreHidden in test/arch checks that.
package redisclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/redis/go-redis/v9"
)

// ErrNil is the error of a reply without a value, as for a missing key.
var ErrNil error = redis.Nil

// Reply is the reply to a command.
type Reply[T any] interface {
	Val() T
	Err() error
}

// AnyReply is a reply whose type only the caller knows. Its methods convert it, or return the command's error.
type AnyReply interface {
	Reply[any]
	Text() (string, error)
	Int64() (int64, error)
	Slice() ([]any, error)
	StringSlice() ([]string, error)
	Int64Slice() ([]int64, error)
}

// Conn sends commands. It connects when that is necessary.
type Conn interface {
	// Do sends a command with its arguments.
	Do(ctx context.Context, command ...any) AnyReply
	// Run runs a script, and sends its source only if the server does not have it.
	Run(ctx context.Context, script Script, keys []string, args ...any) AnyReply
	// Config returns the settings whose names match a pattern.
	Config(ctx context.Context, pattern string) (map[string]string, error)
	// Info returns the fields of INFO by section. Without a section, it returns the default ones.
	Info(ctx context.Context, sections ...string) (map[string]map[string]string, error)
	// Pipeline returns an empty list of commands.
	Pipeline() Pipeline
	Close() error
}

// Pool is a Conn with any number of connections to one server.
type Pool interface {
	Conn
	// Reserve returns a Conn that always uses the same connection. Close it before the pool.
	Reserve() Conn
}

// Pipeline collects commands for one round trip. Their replies are valid after Send.
type Pipeline interface {
	HGet(ctx context.Context, key, field string) Reply[string]
	HGetAll(ctx context.Context, key string) Reply[map[string]string]
	MGet(ctx context.Context, keys ...string) Reply[[]any]
	SMembers(ctx context.Context, key string) Reply[[]string]
	// Send returns the first error other than ErrNil.
	Send(ctx context.Context) error
}

// Script is a Lua script.
type Script struct{ prepared any } // a *redis.Script

// NewScript prepares a script for Conn.Run.
//
//go:noinline
func NewScript(source string) Script { return Script{redis.NewScript(source)} }

// HasPrefix reports whether err is an error reply that begins with prefix, such as "MOVED".
//
//go:noinline
func HasPrefix(err error, prefix string) bool { return redis.HasErrorPrefix(err, prefix) }

// SetLogger sends the output of go-redis for the whole process to log, instead of standard error. Its errors are
// also returned, so the level is Debug.
//
//go:noinline
func SetLogger(log *slog.Logger) { redis.SetLogger(driverLog{log}) }

type driverLog struct{ log *slog.Logger }

func (l driverLog) Printf(_ context.Context, format string, args ...any) {
	l.log.Debug("redis client", "text", fmt.Sprintf(format, args...))
}

// driver is what the clients of go-redis have in common.
type driver interface {
	redis.Scripter
	Do(ctx context.Context, args ...any) *redis.Cmd
	ConfigGet(ctx context.Context, pattern string) *redis.MapStringStringCmd
	InfoMap(ctx context.Context, sections ...string) *redis.InfoCmd
	Pipeline() redis.Pipeliner
	Close() error
}

type conn struct{ driver driver }

func (c conn) Do(ctx context.Context, command ...any) AnyReply { return c.driver.Do(ctx, command...) }

func (c conn) Run(ctx context.Context, script Script, keys []string, args ...any) AnyReply {
	prepared, _ := script.prepared.(*redis.Script) // NewScript has set it
	return prepared.Run(ctx, c.driver, keys, args...)
}

func (c conn) Config(ctx context.Context, pattern string) (map[string]string, error) {
	return c.driver.ConfigGet(ctx, pattern).Result()
}

func (c conn) Info(ctx context.Context, sections ...string) (map[string]map[string]string, error) {
	return c.driver.InfoMap(ctx, sections...).Result()
}

func (c conn) Pipeline() Pipeline { return pipeline{c.driver.Pipeline()} }

func (c conn) Close() error { return c.driver.Close() }

type pool struct {
	conn
	client *redis.Client
}

func (p pool) Reserve() Conn { return conn{p.client.Conn()} }

type pipeline struct{ commands redis.Pipeliner }

func (p pipeline) HGet(ctx context.Context, key, field string) Reply[string] {
	return p.commands.HGet(ctx, key, field)
}

func (p pipeline) HGetAll(ctx context.Context, key string) Reply[map[string]string] {
	return p.commands.HGetAll(ctx, key)
}

func (p pipeline) MGet(ctx context.Context, keys ...string) Reply[[]any] {
	return p.commands.MGet(ctx, keys...)
}

func (p pipeline) SMembers(ctx context.Context, key string) Reply[[]string] {
	return p.commands.SMembers(ctx, key)
}

func (p pipeline) Send(ctx context.Context) error {
	commands, err := p.commands.Exec(ctx)
	if err != nil && !errors.Is(err, ErrNil) {
		return err
	}
	for _, c := range commands { // Exec returns only the first error
		if err := c.Err(); err != nil && !errors.Is(err, ErrNil) {
			return err
		}
	}
	return nil
}
