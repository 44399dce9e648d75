// Package sites has the acceptance test of remote sites, which "make acceptance PARTS=sites" runs.
//
// The promise: after any outage, over any link that carries bytes, every reading reaches the center's back end, with the
// time at which its site accepted it. Urgent messages do not wait for the backlog. The center knows the state of every site.
package sites
