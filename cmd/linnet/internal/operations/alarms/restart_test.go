package alarms

import (
	"log/slog"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestFullQueueIsReportedRightAfterRestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := bridgetest.NewDisk()
		start := func() *mqtttest.Server {
			o := disk.Options(t)
			o.Capabilities.MaximumDurableQueueMessages = 10
			return mqtttest.NewServerWith(t, o)
		}
		s, connect := start(), mqtttest.Connect("c")
		connect.Properties.SessionExpiryInterval = 3600
		c := mqtttest.Dial(t, s, connect)
		c.Subscribe("t", 1)
		c.Close()
		synctest.Wait()
		for range 10 {
			s.Publish("t", []byte("x"), false, 1)
		}
		s.Close()
		if got := Queues(start().Server)(); len(got) != 1 || got[0].Subject != "c" {
			t.Errorf("alarms: %+v", got)
		}
	})
}

func TestRestartDoesNotResolveLostConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, log := mqtttest.NewServerWith(t, nil), slog.New(slog.DiscardHandler)
		book := s.Notebook("alarms")
		if err := book.Write(t.Context(), mqtt.Note{Key: usualKey, Value: []byte("12")}); err != nil {
			t.Fatal(err)
		}
		start := func() *List {
			return New(Options{Log: log, Notebook: book}, NewFleet(s.Server, book, log).connectionAlarms)
		}
		list := start()
		expect(t, list.Active, 0, "")
		expect(t, list.Active, restartDelay, "connections_fell")
		list.save(t.Context())

		list = start()
		expect(t, list.Active, interval, "connections_fell")
		for i := range 6 {
			defer mqtttest.Dial(t, s, mqtttest.Connect(strconv.Itoa(i))).Close()
		}
		expect(t, list.Active, interval, "")
	})
}
