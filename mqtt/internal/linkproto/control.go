package linkproto

// A control message is a QoS 0 PUBLISH under $SYS, where no ordinary message crosses a link. Its payload is
// one Boolean byte followed by a body. The meaning of both depends on the topic.
const (
	// TopicClaim asks whether the receiver has a session for the ClientID in the body.
	TopicClaim = "$SYS/member/ask"
	// TopicClaimAnswer answers the oldest claim. True means that the sender has the session.
	TopicClaimAnswer = "$SYS/member/answer"
	// TopicConflict reports a provisional session. True means that its client asked for Clean Start.
	TopicConflict = "$SYS/member/doubt"
	// TopicResolution answers a conflict. True means that the sender keeps its own session.
	TopicResolution = "$SYS/member/ruling"
	// TopicInflightState, with true, carries one part of a provisional session's in-flight state. With false,
	// sent once per link, it means that the conflicts known at the start of the link are all resolved.
	TopicInflightState = "$SYS/member/bequest"
	// TopicFlags carries one byte of flags about session conflicts.
	TopicFlags = "$SYS/member/flags"
	// TopicDigest carries a digest of retained messages. True asks for the receiver's digest in return.
	TopicDigest = "$SYS/member/digest"
	// TopicRetainedSynced means that the sender has finished answering a digest.
	TopicRetainedSynced = "$SYS/member/copied"
	// TopicFull reports that the queue behind a filter is full (true) or has room again (false).
	TopicFull = "$SYS/member/full"
	// TopicDegraded, with true, means that the sender acknowledges nothing from the packet identifier in the
	// body on. With false, it tells the receiver to forget the position of the last degraded copy.
	TopicDegraded = "$SYS/member/ignores"
	// TopicHistory carries a history request (true) or its response (false).
	TopicHistory = "$SYS/member/history"
)

// TopicTransfer is the topic of the records that move a session to another member. Unlike control messages,
// they go through the peer's queue at QoS 2.
const TopicTransfer = "$SYS/member/parcel"

// EncodeControl returns the payload of a control message.
func EncodeControl(flag bool, body []byte) []byte {
	payload := append(make([]byte, 1, 1+len(body)), body...)
	if flag {
		payload[0] = 1
	}
	return payload
}

// DecodeControl splits the payload of a control message. ok is false for an empty payload.
func DecodeControl(payload []byte) (flag bool, body []byte, ok bool) {
	if len(payload) == 0 {
		return false, nil, false
	}
	return payload[0] == 1, payload[1:], true
}
