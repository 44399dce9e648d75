package redis

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/redisclient"
)

// In all scripts KEYS are {p}:k, {p}:v, {p}:fence, {p}:owner and {p}:beat. Redis
// runs each as a whole and logs its writes as one transaction.

// checkBeat rejects a broker whose heartbeat counter is ahead of the server's, which means that the server
// has come back with older data. One missing heartbeat is tolerated: a failover, or a power cut with
// appendfsync everysec, loses the last moments, which is no reason to stop.
const checkBeat = `
local beat = redis.call('GET', KEYS[5]) or 0
if beat + 1 < tonumber(ARGV[4]) then return redis.error_reply('LINNETLOST ' .. beat) end
`

// checkComplete refuses to continue with partial data. A server whose memory is full may evict the index or
// the records, depending on its maxmemory-policy. Their counts then differ.
const checkComplete = `
local records = redis.call('HLEN', KEYS[2])
if redis.call('ZCARD', KEYS[1]) ~= records then return redis.error_reply('LINNETLOST ' .. records) end
`

// rebuildIndex rebuilds the index from the records that are left, for a broker that does not know the earlier
// contents.
const rebuildIndex = `
local records = redis.call('HLEN', KEYS[2])
local removed = redis.call('ZCARD', KEYS[1]) ~= records
if removed and ARGV[4] ~= '0' then return redis.error_reply('LINNETLOST ' .. records) end
if removed then
	redis.call('DEL', KEYS[1])
	for _, k in ipairs(redis.call('HKEYS', KEYS[2])) do redis.call('ZADD', KEYS[1], 0, k) end
end
`

// A server whose memory is full refuses only the first write of a script, and only if that
// stores something. So a script that must free space anyway starts with a removal.

// acquireScript takes the lease. ARGV: owner, lease in ms, fencing token, and the last known heartbeat, or 0
// for a broker that has not had the store yet. One that has had it may only continue with the data it left.
// It returns the new heartbeat, the number of records, and 1 if some had been evicted.
var acquireScript = redisclient.NewScript(checkBeat + `
local fence = redis.call('GET', KEYS[3])
if ARGV[4] ~= '0' and string.match(fence or '', ' (.*)') ~= ARGV[1] then
	return redis.error_reply('LINNETFENCED ' .. tostring(fence))
end
local owner = redis.call('GET', KEYS[4])
if owner and owner ~= ARGV[1] then return redis.error_reply('LINNETLOCKED ' .. beat .. ' ' .. owner) end
` + rebuildIndex + `
redis.call('DEL', KEYS[4])
redis.call('SET', KEYS[3], ARGV[3])
redis.call('SET', KEYS[4], ARGV[1], 'PX', ARGV[2])
return {redis.call('INCR', KEYS[5]), records, removed and 1 or 0}`)

const checkFence = `
local fence = redis.call('GET', KEYS[3])
if fence ~= ARGV[1] then return redis.error_reply('LINNETFENCED ' .. tostring(fence)) end
`

// renewScript renews the lease. ARGV: fencing token, owner, lease in ms, last known heartbeat. It returns the
// new heartbeat.
var renewScript = redisclient.NewScript(checkFence + checkBeat + checkComplete + `
redis.call('DEL', KEYS[4])
redis.call('SET', KEYS[4], ARGV[2], 'PX', ARGV[3])
return redis.call('INCR', KEYS[5])`)

// releaseScript releases the lease. ARGV: fencing token.
var releaseScript = redisclient.NewScript(checkFence + `
redis.call('DEL', KEYS[4])
return 1`)

// applyScript applies a batch. ARGV: fencing token, the operations as encode writes them, the expected number
// of records (both keys may have been evicted), and 1 if the operations need no space. The operations are one
// string because Redis limits the number of arguments. It returns the number of records.
var applyScript = redisclient.NewScript(checkFence + checkComplete + `
if records ~= tonumber(ARGV[3]) then return redis.error_reply('LINNETLOST ' .. records) end
if ARGV[4] == '1' then redis.call('HDEL', KEYS[2], '') end
local ops, pos = ARGV[2], 1
while pos <= #ops do
	local kind, klen, vlen
	kind, klen, vlen, pos = struct.unpack('>BI4I4', ops, pos)
	local k = string.sub(ops, pos, pos + klen - 1)
	pos = pos + klen
	local v = string.sub(ops, pos, pos + vlen - 1)
	pos = pos + vlen
	if kind == 1 then
		redis.call('HSET', KEYS[2], k, v)
		redis.call('ZADD', KEYS[1], 0, k)
	elseif kind == 2 then
		redis.call('HDEL', KEYS[2], k)
		redis.call('ZREM', KEYS[1], k)
	else
		repeat
			local gone = redis.call('ZRANGEBYLEX', KEYS[1], '[' .. k, '(' .. v, 'LIMIT', 0, 4000)
			if #gone > 0 then
				redis.call('HDEL', KEYS[2], unpack(gone))
				redis.call('ZREM', KEYS[1], unpack(gone))
			end
		until #gone < 4000
	end
end
return redis.call('HLEN', KEYS[2])`)

// encode appends the operations of b: kind, length of key, length of value, key,
// value. The kinds are those of package kv.
func encode(dst []byte, b *kv.Batch) []byte {
	for op := range b.Ops() {
		dst = append(dst, byte(op.Kind))
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(op.Key)))
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(op.Value)))
		dst = append(dst, op.Key...)
		dst = append(dst, op.Value...)
	}
	return dst
}

// errLost is for a broker that knows of sessions and messages which the server does not
// have.
var errLost = fmt.Errorf("%w: the Redis server has lost the store's data, which happens on a restart with appendonly no, or when memory is full with "+
	"an allkeys maxmemory-policy", kv.ErrFenced)

// lockedError names the store's current owner and its last heartbeat.
type lockedError struct{ beat, owner string }

func (e *lockedError) Error() string {
	return fmt.Sprintf("in use by another linnet (%s); stop that process or choose another prefix", e.owner)
}

// Unwrap returns kv.ErrLocked.
func (*lockedError) Unwrap() error { return kv.ErrLocked }

// replyError translates the server's error replies.
func replyError(err error) error {
	text := err.Error()
	switch {
	case strings.HasPrefix(text, "LINNETLOCKED "):
		beat, owner, _ := strings.Cut(strings.TrimPrefix(text, "LINNETLOCKED "), " ")
		return &lockedError{beat, owner}
	case strings.HasPrefix(text, "LINNETFENCED false"), strings.HasPrefix(text, "LINNETLOST "):
		return errLost
	case strings.HasPrefix(text, "LINNETFENCED "):
		_, owner, _ := strings.Cut(strings.TrimPrefix(text, "LINNETFENCED "), " ")
		return fmt.Errorf("%w: another linnet (%s) has taken over the store", kv.ErrFenced, owner)
	case strings.Contains(text, "OOM command not allowed"):
		// The script ends before its first write: nothing was changed.
		return fmt.Errorf("%w: %w", kv.ErrNoSpace, err)
	}
	return err
}
