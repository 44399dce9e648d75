package testdb

import "testing"

// Servers are shared by the tests of a package. Each starts on first use.
type Servers []*Server

// All returns PostgreSQL, MariaDB and Redis.
func All() Servers { return Servers{newPostgreSQL(), newMariaDB(), newRedis()} }

// Main runs a package's tests, stops the servers and returns the exit code.
func (all Servers) Main(m *testing.M) int {
	code := m.Run()
	for _, s := range all {
		s.End()
	}
	return code
}

// Each runs a test with every server.
func (all Servers) Each(t *testing.T, f func(t *testing.T, s *Server)) {
	t.Helper()
	for _, s := range all {
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			s.Use(t)
			f(t, s)
		})
	}
}
