package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestStartBesideAnEarlierRelease(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		others  []string
		refused bool
	}{
		{[]string{"0.7.0", "0.7.0"}, true},
		{[]string{"0.8.0-dev-79f3de53", "0.7.0"}, true},
		{[]string{"0.8.0-dev-79f3de53", "0.8.1"}, false},
		{[]string{"0.7.0", "0.9.0"}, false},
	} {
		t.Run(fmt.Sprint(tt.others), func(t *testing.T) {
			t.Parallel()
			own := Options{Address: "own:1", Release: "0.9.0"}
			for _, release := range tt.others {
				g := newGroup(t, t.TempDir(), 1, noTimeout)
				g.opts[0].Release = release
				g.start(0)
				defer g.stop(0)
				own.Machines = append(own.Machines, g.opts[0].Address)
			}
			err := checkPeerReleases(t.Context(), own)
			if (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), OldReleaseRemedy) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestConnectionWithoutHandshake(t *testing.T) {
	t.Parallel()
	n := &Node{opts: Options{AllowJoin: true}}
	for k, want := range map[kind]error{kindRaft: errUnnamed, kindMux: errUnnamed, kindLink: errUnnamed, kindReport: nil, kindJoin: nil} {
		if err := n.accept(new(portConn), k); !errors.Is(err, want) {
			t.Errorf("kind %c: got %v, want %v", k, err, want)
		}
	}
}

func TestEdgeNodeOfAnOldReleaseIsRefused(t *testing.T) {
	t.Parallel()
	g := newGroup(t, t.TempDir(), 1, noTimeout)
	g.start(0)
	defer g.stop(0)
	conn, err := newPort(nil).dial(t.Context(), g.opts[0].Address, kindJoin)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	err = json.NewEncoder(conn).Encode(EdgeStatus{Name: "edge", Release: "0.7.0"})
	for lines := bufio.NewReaderSize(conn, maxReportSize); err == nil; {
		_, err = readView(conn, lines)
	}
	if !strings.Contains(err.Error(), OldReleaseRemedy) {
		t.Errorf("got %v", err)
	}
}
