// Package guard protects password verification against brute-force attacks, and keeps an attack from
// affecting other clients:
//
//   - A verified password is cached as a keyed MAC until the source changes, so that a reconnecting client
//     costs microseconds.
//   - Wrong passwords are counted per address and per username. After too many, a login is rejected before
//     anything is looked up or hashed. If a user has logged in from an address before, that pair has its own
//     count: others can neither lock it out nor be locked out by it. So does each ClientID of that pair.
//     A wrong password that is repeated is limited per address, and blocks no other password.
//   - Only a few passwords are hashed at a time. The others wait, and tenants and their addresses are served
//     round-robin. A password that was wrong before waits behind first attempts.
//     Logins with the same name and password share one hash. While most passwords are wrong, hashing is
//     throttled to a tenth of the time.
//   - A wrong password is answered after a fixed delay, and costs the same work whether or not the user
//     exists.
//
// A Guard is either a standalone hook for one Source or, as auth.Options.Guard, protects a chain of sources
// of any kind.
//
// It depends on package mqtt, and sees the source only through the Source interface.
package guard
