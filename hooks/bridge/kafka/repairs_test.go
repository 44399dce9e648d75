package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
)

// TestRepairs runs against kfake, with a topic that comes from the message.
func TestRepairs(t *testing.T) {
	t.Parallel()
	newCell := func(t *testing.T, cause string) (repairtest.Cell, *kfake.Cluster) {
		topic := repairtest.Name(t)
		c := cluster(t, kfake.SeedTopics(1, topic))
		target, err := kafka.New(kafka.Options{Brokers: c.ListenAddrs(), Topic: "${topic}"})
		if err != nil {
			t.Fatal(err)
		}
		return repairtest.Cell{Target: target, Cause: cause, Received: func() (all []string) {
			for _, r := range read(t, c, topic, int(c.PartitionInfo(topic, 0).HighWatermark)) {
				all = append(all, string(r.Value))
			}
			return all
		}}, c
	}
	failing := func(cause string, faults ...kfake.Fault) func(*testing.T) repairtest.Cell {
		return func(t *testing.T) repairtest.Cell {
			cell, c := newCell(t, cause)
			var handle *kfake.FaultHandle
			cell.Break = func() { handle = c.Fault(faults...) }
			cell.Repair = func() { handle.Remove() }
			return cell
		}
	}
	produce := []kmsg.Key{kmsg.Produce}
	repairtest.Row{
		repairtest.Deleted: func(t *testing.T) repairtest.Cell {
			cell, c := newCell(t, "does not exist")
			cell.Break = func() {
				if err := c.DeleteTopic(repairtest.Name(t)); err != nil {
					t.Fatal(err)
				}
			}
			cell.Repair = func() {
				if err := c.CreateTopic(repairtest.Name(t), 1, nil); err != nil {
					t.Fatal(err)
				}
			}
			return cell
		},
		// Without Write on any topic, Kafka also refuses a producer ID.
		repairtest.Forbidden: failing("grant Write",
			kfake.Fault{Keys: produce, Err: kerr.TopicAuthorizationFailed, Count: -1},
			kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Err: kerr.ClusterAuthorizationFailed, Count: -1}),
	}.Run(t)
}

// A user who may only read is reported before the first message.
func TestMissingWriteIsReported(t *testing.T) {
	t.Parallel()
	may := func(operation kmsg.ACLOperation) kfake.ACL {
		return kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: "mqtt", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: operation, Allow: true}
	}
	c := cluster(t, kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.User("PLAIN", "reader", "secret", may(kmsg.ACLOperationRead)), kfake.User("PLAIN", "writer", "secret", may(kmsg.ACLOperationWrite)))
	for _, topic := range []string{"mqtt", "${topic}"} {
		_, link := open(t, c, kafka.Options{Topic: topic, Username: "reader", Password: "secret", Mechanism: "plain"})
		link.AwaitDown(t, "grant", "Write")
		_, link = open(t, c, kafka.Options{Topic: topic, Username: "writer", Password: "secret", Mechanism: "plain"})
		link.AwaitUp(t)
	}
}

func TestUnrepaired(t *testing.T) {
	t.Parallel()
	t.Run("deleted", func(t *testing.T) {
		c := cluster(t, kfake.SeedTopics(1, "deleted"))
		target, err := kafka.New(kafka.Options{Brokers: c.ListenAddrs(), Topic: "${topic}"})
		if err != nil {
			t.Fatal(err)
		}
		cell := repairtest.Cell{Target: target, Cause: "does not exist", Break: func() { _ = c.DeleteTopic("deleted") }} // the cause shows that it worked
		cell.CheckUnrepaired(t, "mqtt")
	})
}
