package proxytest

// Visitors are pairs of source addresses, the test cases for all per-address limits. One is true if a limit
// must treat both addresses as the same source.
var Visitors = []struct {
	Name, First, Second string
	One                 bool
}{
	{"an IPv4 address", "192.0.2.1", "192.0.2.1", true},
	{"two IPv4 addresses", "192.0.2.1", "192.0.2.2", false},
	{"an IPv4 address, also written as IPv6", "192.0.2.1", "::ffff:192.0.2.1", true},
	{"two IPv4 addresses written as IPv6", "::ffff:192.0.2.1", "::ffff:192.0.2.2", false},
	{"a network /64 of IPv6", "2001:db8:1:2::1", "2001:db8:1:2:ffff::", true},
	{"two networks /64 of a /48", "2001:db8:1:2::1", "2001:db8:1:3::1", false},
}
