// Package limits provides a hook that protects a broker from overload. It limits connections per user,
// address and listener, connection attempts per second, messages and bytes per second, and the length and
// depth of topics, and it bans flapping clients. Its list of bans survives a restart.
//
// It knows nothing about ACLs. Add it before the access control hooks, so that they never see what it
// rejects. Programs that use tokens should call jwt.Source.Identify from an earlier hook; otherwise user bans
// apply to the name that the client sent.
package limits
