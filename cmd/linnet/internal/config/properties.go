package config

import (
	"regexp"
	"strings"
	"sync"
)

// property is a set of facts about how a setting is changed and shared. A setting declares them in its table of keys, and
// inherits those of its section.
//
// A setting needs a restart if its data or file is in use for the whole run, if other nodes identify this one by it, if it
// changes what the topics of existing subscriptions mean, or if it replaces the listener on which a reload is requested.
type property uint16

const (
	restart        property = 1 << iota // a reload does not apply it
	gatewayRestart                      // a follower or an edge node restarts in place to apply it
	changeable                          // run-time changes can affect it
	editable                            // "config set" accepts it, unless it names a file or a variable, or needs a restart
	committed                           // it is part of a cluster's committed configuration
	perNode                             // the nodes of a cluster do not compare it
	valuePerNode                        // they compare only whether it is set
	sameContent                         // they compare the content of its file

	// Every setting of a listener has one of the next three.
	neutral   // it does not affect who may connect, or what they may do
	transport // the node that handles the protocol enforces it
	grants    // the leader enforces it, so a cluster commits it

	reconnect  // a change disconnects the listener's clients
	reopen     // a change opens the listener again, for new clients
	withAccess // it changes only together with the section access
)

// declared is how the properties of a value differ from those of its section.
type declared struct{ added, removed property }

func (d *declared) declaration() *declared { return d }

func with(p property, v Value) Value {
	v.declaration().added |= p
	return v
}

func without(p property, v Value) Value {
	v.declaration().removed |= p
	return v
}

func (ks Keys) with(p property) Keys {
	for _, k := range ks {
		with(p, k.Value)
	}
	return ks
}

func (ks Keys) without(p property) Keys {
	for _, k := range ks {
		without(p, k.Value)
	}
	return ks
}

// properties has those of every setting, by its path without list positions.
var properties = sync.OnceValue(func() map[string]property {
	all := map[string]property{}
	var add func(path string, k *Key)
	add = func(path string, k *Key) {
		d := k.Value.declaration()
		all[path] = all[parent(path)]&^d.removed | d.added
		if list, ok := k.Value.(*mappingList); ok {
			list.fresh().walk(path, add)
		}
	}
	new(Config).keys().walk("", add)
	return all
})

var listPosition = regexp.MustCompile(`\[[^]]*]`)

// of reports whether a setting has any of the properties. An unknown setting has those of its section.
func (p property) of(path string) bool {
	if strings.Contains(path, "[") {
		path = listPosition.ReplaceAllString(path, "")
	}
	if found, known := properties()[path]; known || path == "" {
		return found&p != 0
	}
	return p.of(parent(path))
}

// ofListener is like of, for a path within a listener.
func (p property) ofListener(key string) bool { return p.of("listeners." + key) }
