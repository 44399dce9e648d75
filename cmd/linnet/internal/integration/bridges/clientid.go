package bridges

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	remote "github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// The client ID of an MQTT bridge identifies its session on the remote broker, so it must not change with the host.
// The default starts with the host name at its first use, which is stored in this record.
const (
	clientIDNotebook = "bridge-client-id"
	clientIDKey      = "host"
)

// hostWriteTimeout bounds how long a hung disk delays a start or reload.
const hostWriteTimeout = 10 * time.Second

// storedHost returns the first part of the default client IDs.
func storedHost(srv *mqtt.Server, log *slog.Logger) (string, error) {
	notebook := srv.Notebook(clientIDNotebook)
	if stored, err := notebook.Get(clientIDKey); err != nil || stored != nil {
		return string(stored), err
	}
	host, err := os.Hostname()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), hostWriteTimeout)
	defer cancel()
	if err := notebook.Write(ctx, mqtt.Note{Key: clientIDKey, Value: []byte(host)}); err != nil { // the bridge may be what drains a full store
		log.Warn("cannot store the default client id of bridges; it depends on the host name until the next start", "err", err)
	}
	return host, nil
}

// targetFactory is the type of newTarget.
type targetFactory func(b *config.Bridge, log *slog.Logger) (bridge.Target, error)

// newTarget creates a target for the server. An MQTT target gets the stored client ID, and is watched for conflicts.
func (nh *namedHooks[C, O, H]) newTarget(b *config.Bridge, log *slog.Logger) (bridge.Target, error) {
	if nh.server == nil || b.Target() != "mqtt" { // a configuration check has no server
		return newTarget(b, log)
	}
	own := *b
	if own.MQTT.ClientID == "" {
		host, err := storedHost(nh.server, log)
		if err != nil {
			return nil, fmt.Errorf("determine the default client_id: %w", err)
		}
		own.MQTT.ClientID = host + "." + b.Name
	}
	target, err := newTarget(&own, log)
	if t, ok := target.(*remote.Target); ok && err == nil {
		previous, _ := nh.online.Load(own.Name)
		state, _ := previous.(*onlineState) // nil unless the target replaces an open one
		return &watchedTarget{t, own.Name, &nh.conflicts, &nh.online, cmp.Or(state, new(onlineState)), &nh.upgraded, &nh.newStore}, nil
	}
	return target, err
}

// A conflict is reported after two takeovers. An MQTT 3 broker closes the connection without a reason, so it takes five
// of those. The count restarts, and the alarm ends, after conflictPeriod without any.
const (
	takeoverScore, hangUpScore, conflictScore = 3, 1, 5

	conflictPeriod = 5 * time.Minute
)

// conflicts detects bridges whose client ID another client uses too, such as a restored copy of this broker.
type conflicts struct {
	mu  sync.Mutex
	all map[string]conflict // by bridge
}

type conflict struct {
	score     int
	last      time.Time
	confirmed bool // the remote broker has given the reason
}

func (cs *conflicts) record(name string, err error) {
	d, ok := errors.AsType[*client.DisconnectedError](err)
	takeover := ok && d.Code == packets.ErrSessionTakenOver // [MQTT-3.1.4-3]
	if !takeover && !errors.Is(err, client.ErrHungUp) && !errors.Is(err, syserr.ECONNRESET) || errors.Is(err, client.ErrNoAnswer) {
		return
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.all == nil {
		cs.all = map[string]conflict{}
	}
	cs.expireLocked()
	c, score := cs.all[name], hangUpScore
	if takeover {
		score = takeoverScore
	}
	cs.all[name] = conflict{c.score + score, time.Now(), c.confirmed || takeover}
}

func (cs *conflicts) expireLocked() {
	maps.DeleteFunc(cs.all, func(_ string, c conflict) bool { return time.Since(c.last) > conflictPeriod })
}

func (cs *conflicts) alarms() (all []apitypes.Alarm) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.expireLocked()
	for _, name := range slices.Sorted(maps.Keys(cs.all)) {
		c, text := cs.all[name], "the remote broker keeps closing the connection of bridge %s; another client may be using its client ID"
		if c.confirmed {
			text = "another client is using the client ID of bridge %s on the remote broker, and may receive its messages"
		}
		if c.score >= conflictScore {
			all = append(all, apitypes.Alarm{
				Name: "bridge_client_id", Subject: name, Critical: c.confirmed, Text: fmt.Sprintf(text, name),
				Help: "a restored or cloned copy of a broker has the same client ID as the original; stop one of them, or set client_id on the copy",
			})
		}
	}
	return all
}
