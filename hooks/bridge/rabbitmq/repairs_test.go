//go:build unix && acceptance

//acceptance:part repairs

package rabbitmq_test

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/rabbitmq"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// addNode starts a second node, which joins the cluster of s until the test ends.
func (s *server) addNode(t *testing.T) *server {
	ports, err := quietPorts(3)
	check(t, err)
	node := &server{dir: t.TempDir(), plain: "127.0.0.1:" + strconv.Itoa(ports[0]), secure: "127.0.0.1:" + strconv.Itoa(ports[1]), epmdPort: s.epmdPort, distPort: ports[2]}
	node.certificates()
	check(t, node.configure())
	cookie, err := os.ReadFile(filepath.Join(s.dir, ".erlang.cookie"))
	check(t, err)
	check(t, os.Chmod(filepath.Join(node.dir, ".erlang.cookie"), 0o600))
	check(t, node.write(".erlang.cookie", string(cookie)))
	t.Cleanup(node.end)
	check(t, node.start())
	node.control(t, "stop_app")
	node.control(t, "join_cluster", "linnet"+strconv.Itoa(s.distPort)+"@localhost")
	node.control(t, "start_app")
	return node
}

func TestRepairs(t *testing.T) {
	s := rabbit(t)
	remove := func(t *testing.T, queue string) {
		_, err := s.channel(t).QueueDelete(queue, false, false, false)
		check(t, err)
	}
	// cell creates a user, and a queue on the node home.
	cell := func(t *testing.T, home *server, cause string) (c repairtest.Cell, name string) {
		name = repairtest.Name(t)
		s.control(t, "add_user", name, "secret")
		s.control(t, "set_permissions", name, ".*", ".*", ".*")
		home.queue(t, name, name, nil)
		target, err := rabbitmq.New(rabbitmq.Options{Addresses: []string{s.plain}, Username: name, Password: "secret", Exchange: "amq.topic"})
		check(t, err)
		return repairtest.Cell{Target: target, Cause: cause, Received: func() (all []string) {
			for channel := s.channel(t); ; {
				m, found, err := channel.Get(name, true)
				if check(t, err); !found {
					return all
				}
				all = append(all, string(m.Body))
			}
		}}, name
	}
	repairtest.Row{
		repairtest.Deleted: func(t *testing.T) repairtest.Cell {
			c, name := cell(t, s, "unroutable")
			c.Break, c.Repair = func() { remove(t, name) }, func() { s.queue(t, name, name, nil) }
			return c
		},
		repairtest.Forbidden: func(t *testing.T) repairtest.Cell {
			c, name := cell(t, s, "write permission")
			c.Break = func() {
				s.control(t, "set_topic_permissions", name, "amq.topic", "^$", ".*")
				s.control(t, "close_all_user_connections", name, "a channel caches its permissions")
			}
			c.Repair = func() { s.control(t, "clear_topic_permissions", name) }
			return c
		},
		repairtest.Password: func(t *testing.T) repairtest.Cell {
			c, name := cell(t, s, "check username and password")
			c.Break = func() {
				s.control(t, "change_password", name, "other")
				s.control(t, "close_all_user_connections", name, "the password has changed")
			}
			c.Repair = func() { s.control(t, "change_password", name, "secret") }
			return c
		},
		repairtest.Full: func(t *testing.T) repairtest.Cell {
			c, name := cell(t, s, "is full")
			c.Break = func() { s.queue(t, "no-room", name, amqp.Table{"x-max-length": 0, "x-overflow": "reject-publish"}) }
			c.Repair = func() { remove(t, "no-room") }
			return c
		},
		repairtest.PartDown: func(t *testing.T) repairtest.Cell {
			node := s.addNode(t)
			c, _ := cell(t, node, "start the queue's node")
			c.Break, c.Repair = func() { node.control(t, "stop_app") }, func() { node.control(t, "start_app") }
			return c
		},
	}.Run(t, repairtest.PartDown)
}
