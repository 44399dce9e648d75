// Package cluster replicates one store across several nodes with Raft, so that it survives the loss of a
// minority of them. It does not depend on MQTT. The configuration and the API call a node a "machine".
//
// Each process has one Node. The nodes agree on a log of kv batches through hashicorp/raft (log.go), and each
// applies the log to its own replica (state.go). A batch is committed once a quorum has it on disk. For the
// length of a Term, the leader exposes the store as a kv.KV (store.go) and runs the broker on it. When the
// term ends, every call returns kv.ErrFenced, and the next leader starts with all committed batches.
//
// Leases protect answers that the broker gives from memory, without a write that Raft would reject. Every
// node polls every other with a status report (report.go). The leader's poll also requests a lease grant: the
// follower will not vote for another candidate for three quarters of the election timeout (lease.go, enforced
// in transport.go). Grants from a quorum make a lease, measured from when they were requested (Term.Lease).
// So at most one node holds a lease at a time, even if a leader was suspended.
//
// A node with an empty directory is "blank": it may have lost writes that it acknowledged, so it neither
// votes nor grants leases until it has caught up.
//
// The other files:
//
//   - node.go: startup, shutdown, and the start and end of terms.
//   - reconcile.go: the periodic loop that bootstraps the cluster, adds voters, triggers elections and
//     compacts the log.
//   - snapshots.go, pack.go: sending the replica to a node that is too far behind.
//   - port.go, network.go, identity.go, admission.go: the mTLS port between nodes, and who may use it.
//   - dialtest.go: testing that new connections would succeed after the certificates have changed.
//   - handshake.go, directory.go, checksum.go: detecting a wrong node, cluster or directory, and replicas that differ.
//   - link.go, mux.go: the connections that carry other nodes' clients.
//   - edge.go, edges.go: nodes without data, and how they find the leader.
//   - force.go, generation.go: recovery from the loss of the quorum, and the split brain that it can cause.
//   - operate.go, restart.go, disk.go, unfit.go, settings.go, clock.go: status, operator commands and health checks.
//   - files.go: small replicated files outside the store.
//
// See also docs/dev/cluster.md.
package cluster
