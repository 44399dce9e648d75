package mqtt

import (
	"errors"
	"hash/maphash"
	"reflect"
	"sync"

	"github.com/linnetmq/linnet/packets"
)

// This file calls OnACLCheck for each delivery, if a hook has no OnDeliveryCheck to do that job. Its promise: no PUBLISH
// reaches a client unless OnACLCheck has just allowed its topic, and a denial costs no other subscriber a QoS 1 or 2 message.
//
// Receivers are chosen under locks, where OnACLCheck cannot be called. So it is called last, in the step that also calls
// OnPacketEncode. Every way of delivery takes that step, in order and without a lock. A shared subscription or consumer
// group has already chosen its subscriber by then, so the message goes back, and the client's deniedTopics keeps the
// group from choosing that subscriber again.

// The results of authorizeDelivery.
var (
	errWithheld = errors.New("the ACL denies this delivery")
	errPassOn   = errors.New("the ACL denies this delivery, which another subscriber may get")
)

// checkEachDelivery makes the set call authorizeDelivery.
func (set *hookSet) checkEachDelivery() {
	if set.checksEachDelivery {
		return
	}
	set.checksEachDelivery = true
	set.onPacketSent = append(set.onPacketSent, func(*Client, packets.Packet, []byte) {}) // turns off the paths that skip appendDelivery
	set.deliveryCheckers = append(set.deliveryCheckers, func(c *Client, _ string) func(string) bool {
		return func(topic string) bool {
			denied, _ := c.Value(deniedTopicsKey{}).(*deniedTopics)
			return denied == nil || !denied.has(topic, c.server.accessEpoch.Load())
		}
	})
}

// addDeliveryACL records what a hook, whose OnACLCheck has just been added, contributes to checkDelivery.
func (set *hookSet) addDeliveryACL(hook any) {
	_, checksDeliveries := hook.(DeliveryChecker)
	_, filtersOnly := hook.(FiltersOnly)
	chain, isChain := hook.(ACLChain)
	switch {
	case !hasACLCheck(hook), filtersOnly && !checksDeliveries:
	case isChain && !overridesACLCheck(reflect.TypeOf(hook)):
		set.deliveryACL = append(set.deliveryACL, func(c *Client, topic string, _ bool) (Decision, error) {
			return chain.AuthorizeDelivery(c, topic)
		})
	default:
		set.deliveryACL = append(set.deliveryACL, set.aclCheckers[len(set.aclCheckers)-1])
	}
}

// checkDelivery returns an error if OnACLCheck denies a client a message. Custom hooks can only refuse, so their
// answers do not depend on the built-in hooks, which check deliveries themselves.
func (set *hookSet) checkDelivery(c *Client, topic string) error {
	for _, check := range set.aclCheckers[:set.custom.aclCount] {
		if _, err := check(c, topic, false); err != nil {
			return err
		}
	}
	if !set.asksAllOnDelivery {
		return nil
	}
	return set.askACL(set.deliveryACL, c, topic, false)
}

// appendDelivery is appendPacket for a message with the given full topic. The caller holds no lock.
func (c *Client) appendDelivery(pk *packets.Publish, topic string, isShared bool) error {
	if set := c.hooks(); set.checksEachDelivery && !c.inline {
		if err := c.authorizeDelivery(set, c.ns.topicForACL(topic), isShared); err != nil {
			return err
		}
	}
	return c.appendPacket(pk)
}

func (c *Client) authorizeDelivery(set *hookSet, topic string, isShared bool) (err error) {
	defer c.closeOnPanic(&err)
	epoch := c.server.accessEpoch.Load()
	denial := set.checkDelivery(c, topic)
	if errors.Is(denial, packets.ErrServerUnavailable) { // an outage must not cost the message
		c.HoldBack(denial)
	}
	switch {
	case denial == nil:
		return nil
	case c.Ending(): // HoldBack keeps the message
		return errOutboundClosed
	case isShared && c.deniedTopics().add(topic, epoch):
		return errPassOn
	}
	return errWithheld
}

// maximumDeniedTopics limits deniedTopics to about 300 KiB. Nothing is evicted, or two subscribers could pass a
// message back and forth forever. Messages on further topics are dropped, or become a consumer group's dead letters.
const maximumDeniedTopics = 16_384

// deniedTopics has the topics that a client was denied through shared subscriptions, since the last RecheckAccess.
type deniedTopics struct {
	seed maphash.Seed

	mu     sync.Mutex
	epoch  uint64 // see Server.accessEpoch
	hashes map[uint64]struct{}
}

type deniedTopicsKey struct{}

func (c *Client) deniedTopics() *deniedTopics {
	c.mu.Lock()
	defer c.mu.Unlock()
	denied, exists := c.Value(deniedTopicsKey{}).(*deniedTopics)
	if !exists {
		denied = &deniedTopics{seed: maphash.MakeSeed(), hashes: map[uint64]struct{}{}}
		c.setValueLocked(deniedTopicsKey{}, denied)
	}
	return denied
}

// add records a denial that was decided in an epoch. It returns false if there is no room.
func (d *deniedTopics) add(topic string, epoch uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if epoch < d.epoch { // the permissions have changed since, so the hook is asked again
		return true
	}
	if epoch > d.epoch {
		d.epoch = epoch
		clear(d.hashes)
	}
	hash := maphash.String(d.seed, topic)
	if len(d.hashes) < maximumDeniedTopics {
		d.hashes[hash] = struct{}{}
	}
	_, added := d.hashes[hash]
	return added
}

func (d *deniedTopics) has(topic string, epoch uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, found := d.hashes[maphash.String(d.seed, topic)]
	return found && epoch == d.epoch
}
