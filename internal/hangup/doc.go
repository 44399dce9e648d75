// Package hangup detects, without reading, whether the peer of a connection has closed it. It is for
// connections that wait in a queue and are not being read: a client that has given up needs no slot.
package hangup
