//go:build acceptance

//acceptance:part repairs

package kafka_test

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha512"
	"crypto/tls"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
	"github.com/linnetmq/linnet/test/testcert"
)

// admin changes a Kafka cluster as its superuser.
type admin struct {
	t       *testing.T
	address string
}

// retry calls f with new clients until it succeeds, since a broker may be starting, and learns of each change with a delay.
func (a admin) retry(f func(ctx context.Context, client *kgo.Client) error, options ...kgo.Opt) {
	a.t.Helper()
	for began := time.Now(); ; <-time.After(500 * time.Millisecond) {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(a.address))...)
		if err == nil {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			err = f(ctx, client)
			cancel()
			client.Close()
		}
		if err == nil {
			return
		}
		if time.Since(began) > 5*time.Minute {
			a.t.Fatal(err)
		}
	}
}

// request repeats a request until code finds no error in the response.
func request[R kmsg.Response](a admin, r kmsg.Request, code func(R) int16) {
	a.t.Helper()
	a.retry(func(ctx context.Context, client *kgo.Client) error {
		response, err := client.Request(ctx, r)
		if err == nil {
			err = kerr.ErrorForCode(code(response.(R)))
		}
		if errors.Is(err, kerr.TopicAlreadyExists) { // the previous attempt has timed out
			return nil
		}
		return err
	})
}

// create creates a topic with one partition, which needs all its replicas to accept a record.
func (a admin) create(topic string, replicas ...int32) {
	a.t.Helper()
	request(a, &kmsg.CreateTopicsRequest{TimeoutMillis: 15_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}}}, func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode })
	a.awaitReplicas(topic, len(replicas))
}

func (a admin) delete(topic string) {
	a.t.Helper()
	request(a, &kmsg.DeleteTopicsRequest{TimeoutMillis: 15_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}},
		func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode })
	a.awaitReplicas(topic, 0)
}

// awaitReplicas waits until n replicas of a topic are in sync and have a leader.
func (a admin) awaitReplicas(topic string, n int) {
	a.t.Helper()
	request(a, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}, func(r *kmsg.MetadataResponse) int16 {
		if p := r.Topics[0].Partitions; len(p) == 0 && n == 0 || len(p) > 0 && p[0].Leader >= 0 && len(p[0].ISR) == n {
			return 0
		}
		return kerr.ReplicaNotAvailable.Code
	})
}

func (a admin) setPassword(user, password string) {
	a.t.Helper()
	const sha512Mechanism, iterations = 2, 4096
	salted, err := pbkdf2.Key(sha512.New, password, []byte(user), iterations, sha512.Size)
	if err != nil {
		a.t.Fatal(err)
	}
	request(a, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: user, Mechanism: sha512Mechanism, Iterations: iterations, Salt: []byte(user), SaltedPassword: salted},
	}}, func(r *kmsg.AlterUserSCRAMCredentialsResponse) int16 { return r.Results[0].ErrorCode })
}

// grant gives a user a permission on the topic of the same name.
func (a admin) grant(name string, operation kmsg.ACLOperation) {
	a.t.Helper()
	request(a, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:" + name, Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}, func(r *kmsg.CreateACLsResponse) int16 { return r.Results[0].ErrorCode })
}

func (a admin) withdraw(name string, operation kmsg.ACLOperation) {
	a.t.Helper()
	request(a, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}}, func(r *kmsg.DeleteACLsResponse) int16 { return r.Results[0].ErrorCode })
}

func (a admin) produce(topic, payload string) {
	a.t.Helper()
	a.retry(func(ctx context.Context, client *kgo.Client) error {
		return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(payload)}).FirstErr()
	}, kgo.ProducerLinger(0))
}

// payloads reads a topic up to a record that it appends.
func (a admin) payloads(topic string) (all []string) {
	a.t.Helper()
	a.produce(topic, "end")
	a.retry(func(ctx context.Context, client *kgo.Client) error {
		for all = nil; ctx.Err() == nil; {
			for _, r := range client.PollFetches(ctx).Records() {
				if all = append(all, string(r.Value)); string(r.Value) == "end" {
					return nil
				}
			}
		}
		return ctx.Err()
	}, kgo.ConsumeTopics(topic))
	return all
}

// repairNodes are the two nodes of the cluster that the cells share.
type repairNodes struct {
	first, second *apache
	secondInUse   sync.Mutex
}

// cell sets up a user and a topic for a target, whose operation is Write, or for a source.
func (n *repairNodes) cell(t *testing.T, operation kmsg.ACLOperation, cause string, replicas ...int32) (c repairtest.Cell, a admin, name string) {
	a, name = admin{t, n.first.plain}, repairtest.Name(t)
	a.setPassword(name, "secret")
	a.grant(name, kmsg.ACLOperationDescribe)
	a.grant(name, operation)
	a.create(name, replicas...)
	o := kafka.Options{
		Brokers: []string{n.first.secure}, Topic: "${topic}", TLS: &tls.Config{RootCAs: testcert.Local().Pool(), MinVersion: tls.VersionTLS12},
		Username: name, Password: "secret", Mechanism: "scram-sha-512",
	}
	var err error
	if c.Cause = cause; operation == kmsg.ACLOperationWrite {
		c.Target, err = kafka.New(o)
		c.Received = func() []string { return a.payloads(name) }
	} else {
		c.Origin, err = kafka.NewReader(kafka.ReaderOptions{Connection: o, Topics: []string{name}, Earliest: true})
		c.Produce = func(payload string) { a.produce(name, payload) }
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, a, name
}

// row returns the cells for an operation. The topic of repairtest.PartDown has the given replicas, of which 2 is killed.
func (n *repairNodes) row(operation kmsg.ACLOperation, full, partDownCause string, replicas ...int32) repairtest.Row {
	return repairtest.Row{
		repairtest.Deleted: func(t *testing.T) repairtest.Cell {
			c, a, name := n.cell(t, operation, "does not exist", 1)
			c.Break, c.Repair = func() { a.delete(name) }, func() { a.create(name, 1) }
			return c
		},
		repairtest.Forbidden: func(t *testing.T) repairtest.Cell {
			c, a, name := n.cell(t, operation, "grant ", 1)
			c.Break, c.Repair = func() { a.withdraw(name, operation) }, func() { a.grant(name, operation) }
			return c
		},
		repairtest.Password: func(t *testing.T) repairtest.Cell {
			c, a, name := n.cell(t, operation, "check username, password", 1)
			c.Break, c.Repair = func() { a.setPassword(name, "other") }, func() { a.setPassword(name, "secret") }
			return c
		},
		repairtest.Full: repairtest.Inapplicable(full),
		repairtest.PartDown: func(t *testing.T) repairtest.Cell {
			n.secondInUse.Lock()
			t.Cleanup(n.secondInUse.Unlock)
			c, a, name := n.cell(t, operation, partDownCause, replicas...)
			c.Break, c.Repair = n.second.Kill, func() { n.second.Start(); a.awaitReplicas(name, len(replicas)) }
			return c
		},
	}
}

func TestRepairsOfApacheKafka(t *testing.T) {
	// Without reauthentication, a connection outlives its password (KIP-368).
	first := startApache(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS", "connections.max.reauth.ms=10000")
	nodes := &repairNodes{first: first, second: first.addBroker()}
	t.Run("target", func(t *testing.T) {
		t.Parallel()
		nodes.row(kmsg.ACLOperationWrite, "a topic deletes its oldest records, and a full disk stops the broker", "fewer replicas are in sync", 1, 2).Run(t)
	})
	t.Run("source", func(t *testing.T) {
		t.Parallel()
		nodes.row(kmsg.ACLOperationRead, "reading needs no room", "no leader", 2).Run(t)
	})
}
