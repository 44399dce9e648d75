package testdb

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/redisclient"
)

// RedisClient returns a client for the Redis server at a URL, which need not run yet. The caller closes it.
func RedisClient(t testing.TB, url string) redisclient.Conn {
	t.Helper()
	c, err := newRedisClient(url)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newRedisClient(url string) (redisclient.Conn, error) {
	servers, err := redisclient.Parse(url, redisclient.Options{Timeout: time.Minute, Retries: -1, Dials: 1})
	if err != nil {
		return nil, err
	}
	return servers.First(), nil
}
