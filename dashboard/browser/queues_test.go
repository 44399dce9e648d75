//go:build acceptance

//acceptance:part dashboard

package browser

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/test/testport"
)

// java returns a function that creates commands with the classes of a server, which scripts/acceptance-dashboard.sh downloads.
func java(t *testing.T, variable, home string, env ...string) func(args ...string) *exec.Cmd {
	t.Helper()
	classes := os.Getenv(variable)
	if classes == "" {
		t.Fatalf("%s is not set: run make acceptance PARTS=dashboard", variable)
	}
	return func(args ...string) *exec.Cmd {
		cmd := exec.Command("java", append([]string{"-Xmx512m", "-XX:+UseSerialGC", "-Duser.home=" + home, "-cp", classes}, args...)...)
		cmd.Env = append(os.Environ(), env...)
		return cmd
	}
}

// writeLines writes a file, and returns its path.
func writeLines(t *testing.T, dir, name string, lines ...string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	noError(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return path
}

func TestQueueFormOfKafka(t *testing.T) {
	dir, address, controller := t.TempDir(), testport.Address(t), testport.Address(t)
	command := java(t, "LINNET_TEST_KAFKA_CLASSPATH", dir)
	settings := writeLines(t, dir, "server.properties", "node.id=1", "process.roles=broker,controller", "controller.quorum.voters=1@"+controller,
		"controller.listener.names=CONTROLLER", "listeners=PLAINTEXT://"+address+",CONTROLLER://"+controller, "advertised.listeners=PLAINTEXT://"+address,
		"log.dirs="+filepath.Join(dir, "data"), "log.cleaner.dedupe.buffer.size=8000000")
	if out, err := command("kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", settings).CombinedOutput(); err != nil {
		t.Fatalf("format: %v\n%s", err, out)
	}
	startServer(t, command("kafka.Kafka", settings), address)
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("readings"))
	noError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*patience)
	defer cancel()
	noError(t, c.ProduceSync(ctx, &kgo.Record{Topic: "readings"}).FirstErr()) // creates the topic
	noError(t, c.PollRecords(ctx, 1).Err())
	forwardByForm(t, "kafka", "Brokers", address, "Topic", "readings")
	if got := c.PollRecords(ctx, 1); got.NumRecords() != 1 || !strings.Contains(string(got.Records()[0].Value), forwarded) {
		t.Errorf("Kafka has %v: %v", got.Records(), got.Err())
	}
}

func TestQueueFormOfRabbitMQ(t *testing.T) {
	dir, address, epmd, nodes := t.TempDir(), testport.Address(t), testport.For(t), testport.For(t)
	startServer(t, exec.Command("epmd", "-port", epmd, "-address", "127.0.0.1"), "127.0.0.1:"+epmd)
	server := exec.Command("/usr/lib/rabbitmq/bin/rabbitmq-server") // the script in PATH changes the user
	server.Env = append(os.Environ(), "HOME="+dir, "ERL_EPMD_PORT="+epmd, "ERL_EPMD_ADDRESS=127.0.0.1", "RABBITMQ_CONF_ENV_FILE=/dev/null",
		"RABBITMQ_NODENAME=linnet"+nodes+"@localhost", "RABBITMQ_DIST_PORT="+nodes, "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_MNESIA_BASE="+filepath.Join(dir, "data"), "RABBITMQ_LOG_BASE="+dir, "RABBITMQ_LOGS=-", "RABBITMQ_PID_FILE="+filepath.Join(dir, "pid"),
		"RABBITMQ_ENABLED_PLUGINS_FILE="+writeLines(t, dir, "plugins", "[]."), "RABBITMQ_CONFIG_FILE="+writeLines(t, dir, "rabbitmq.conf", "listeners.tcp.1 = "+address))
	startServer(t, server, address)
	c, err := amqp.Dial("amqp://guest:guest@" + address)
	noError(t, err)
	defer c.Close()
	channel, err := c.Channel()
	noError(t, err)
	queue, err := channel.QueueDeclare("", false, true, true, false, nil)
	noError(t, err)
	noError(t, channel.QueueBind(queue.Name, "#", "amq.topic", false, nil))
	forwardByForm(t, "rabbitmq", "Addresses", address, "Username", "guest", "Password", "guest")
	if got, _, err := channel.Get(queue.Name, true); !strings.Contains(string(got.Body), forwarded) {
		t.Errorf("RabbitMQ has %q: %v", got.Body, err)
	}
}

func TestQueueFormOfRocketMQ(t *testing.T) {
	dir, names, proxy := t.TempDir(), testport.For(t), testport.For(t)
	nameServer := "127.0.0.1:" + names
	command := java(t, "LINNET_TEST_ROCKETMQ_CLASSPATH", dir, "ROCKETMQ_HOME="+dir, "RMQ_PROXY_HOME="+dir, "NAMESRV_ADDR="+nameServer)
	startServer(t, command("org.apache.rocketmq.namesrv.NamesrvStartup", "-c", writeLines(t, dir, "names.properties", "bindAddress=127.0.0.1", "listenPort="+names)), nameServer)
	var port int
	retryFor(t, patience, func() (bool, string) { // the broker also listens two ports lower
		port = testport.Number(t)
		lower, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port-2))
		return err == nil && lower.Close() == nil, fmt.Sprint(err)
	})
	broker := writeLines(t, dir, "broker.properties", "bindAddress=127.0.0.1", "brokerIP1=127.0.0.1", "brokerIP2=127.0.0.1", "listenPort="+strconv.Itoa(port),
		"haListenPort="+testport.For(t), "namesrvAddr="+nameServer, "mappedFileSizeCommitLog=67108864")
	settings := fmt.Sprintf(`{"proxyMode":"local","grpcServerPort":%s,"remotingListenPort":%s,"namesrvAddr":%q,"brokerConfigPath":%q}`, proxy, testport.For(t), nameServer, broker)
	startServer(t, command("org.apache.rocketmq.proxy.ProxyStartup", "-pc", writeLines(t, dir, "proxy.json", settings)), "127.0.0.1:"+proxy)
	admin := func(args, want string) {
		t.Helper()
		retryFor(t, 10*patience, func() (bool, string) {
			out, _ := command(strings.Fields("org.apache.rocketmq.tools.command.MQAdminStartup " + args + " -t readings -n " + nameServer)...).CombinedOutput()
			return strings.Contains(string(out), want), string(out)
		})
	}
	admin("updateTopic -c DefaultCluster -a +message.type=FIFO", "success")
	forwardByForm(t, "rocketmq", "Endpoints", "127.0.0.1:"+proxy, "Topic", "readings")
	admin("consumeMessage", forwarded)
}
