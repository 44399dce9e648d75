//go:build unix && acceptance

package rabbitmq_test

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/rabbitmq"
)

func TestRepairs(t *testing.T) {
	s := rabbit(t)
	const queue = repairtest.Topic
	must := func(t *testing.T, _ int, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	remove := func(t *testing.T, name string) {
		n, err := s.channel(t).QueueDelete(name, false, false, false)
		must(t, n, err)
	}
	cell := func(cause string, fault, repair func(t *testing.T)) func(*testing.T) repairtest.Cell {
		return func(t *testing.T) repairtest.Cell {
			remove(t, queue)
			s.queue(t, queue, queue, nil)
			target, err := rabbitmq.New(rabbitmq.Options{Addresses: []string{s.plain}, Username: "repairs", Password: "secret", Exchange: "amq.topic"})
			if err != nil {
				t.Fatal(err)
			}
			received := func() (all []string) {
				for channel := s.channel(t); ; {
					m, found, err := channel.Get(queue, true)
					if err != nil {
						t.Fatal(err)
					}
					if !found {
						return all
					}
					all = append(all, string(m.Body))
				}
			}
			return repairtest.Cell{Target: target, Cause: cause, Break: func() { fault(t) }, Repair: func() { repair(t) }, Received: received}
		}
	}
	control := func(args ...string) func(*testing.T) { return func(t *testing.T) { s.control(t, args...) } }
	repairtest.Row{
		repairtest.Deleted: cell("unroutable", func(t *testing.T) { remove(t, queue) }, func(t *testing.T) { s.queue(t, queue, queue, nil) }),
		repairtest.Forbidden: cell("write permission", func(t *testing.T) {
			s.control(t, "set_topic_permissions", "repairs", "amq.topic", "^$", ".*")
			s.control(t, "close_all_user_connections", "repairs", "a channel caches its permissions")
		}, control("clear_topic_permissions", "repairs")),
		repairtest.Password: cell("check username and password", func(t *testing.T) {
			s.control(t, "change_password", "repairs", "other")
			s.control(t, "close_all_user_connections", "repairs", "the password has changed")
		}, control("change_password", "repairs", "secret")),
		repairtest.Full: cell("is full", func(t *testing.T) {
			s.queue(t, "no-room", queue, amqp.Table{"x-max-length": 0, "x-overflow": "reject-publish"})
		}, func(t *testing.T) { remove(t, "no-room") }),
	}.Run(t)
}
