package pebble

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"
	"path"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/syserr"
)

// A Pebble log consists of chunks, each with a header:
//
//	checksum 4 | payload size 2 | kind 1 | log number 4 | sync offset 8
//
// The sync offset is how much of the log was on disk when the chunk was written. If a part of a log cannot be
// read, a later chunk with a higher sync offset distinguishes damage from an interrupted write.
const (
	chunkHeader   = 19
	chunkKind     = 6 // offset; the checksum covers everything from here on
	chunkLog      = 7
	chunkSynced   = 11
	firstSyncKind = 9 // the chunk kinds that have a sync offset
	lastSyncKind  = 12
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// chunkOf returns the chunk at the start of p, or nil if there is none with a sync offset.
func chunkOf(p []byte) []byte {
	if len(p) < chunkHeader || p[chunkKind] < firstSyncKind || p[chunkKind] > lastSyncKind {
		return nil
	}
	size := chunkHeader + int(binary.LittleEndian.Uint16(p[4:]))
	if size > len(p) {
		return nil
	}
	return p[:size]
}

func checksum(chunk []byte) uint32 {
	return bits.RotateLeft32(crc32.Checksum(chunk[chunkKind:], castagnoli), 17) + 0xa282ead8
}

// fixSyncOffsets appends the chunks in p to buf, with corrected sync offsets. Pebble 2.1 undercounts when it
// writes a lot at once, and then treats damage as the end of the log. An incomplete chunk is left as it
// is: a backup may copy one while it is being written.
func fixSyncOffsets(buf, p []byte, synced int64) []byte {
	from := len(buf)
	buf = append(buf, p...)
	for rest := buf[from:]; ; {
		chunk := chunkOf(rest)
		if chunk == nil {
			return buf
		}
		if binary.LittleEndian.Uint32(chunk) == checksum(chunk) {
			binary.LittleEndian.PutUint64(chunk[chunkSynced:], uint64(synced))
			binary.LittleEndian.PutUint32(chunk, checksum(chunk))
		}
		rest = rest[len(chunk):]
	}
}

// checkLog refuses a store whose newest log continues after an unreadable part, or for
// which there is no room to read the log. Pebble checks for the former only from the next
// block on, up to 32 KiB later.
func checkLog(o Options) error {
	name, number := newestLog(o)
	if name == "" {
		return nil
	}
	f, err := o.FS.Open(name)
	if err != nil {
		return nil // opening the store will report why
	}
	defer func() { _ = f.Close() }() // it was only read
	end := readRecords(f, number)
	if syncedBeyond(f, number, end) {
		return openError(o, &kv.CorruptError{File: name, Err: fmt.Errorf("unreadable at byte %d, but more data follows", end)})
	}
	return roomFor(o, uint64(end)+openingSpace)
}

// openingSpace is what opening a store writes besides the records of its log.
const openingSpace = 1 << 20

// roomFor refuses a store whose disk has no room for the table that Pebble builds from the log: the fence
// would block that attempt, with all that it has read, forever.
func roomFor(o Options, needed uint64) error {
	disk, err := o.FS.GetDiskUsage(o.Dir)
	if err != nil || disk.AvailBytes >= needed {
		return nil // if the free space is unknown, leave it to the writes to fail
	}
	return openError(o, fmt.Errorf("%d bytes of free space are required: %w", needed, syserr.ENOSPC))
}

func newestLog(o Options) (name string, number uint64) {
	names, err := o.FS.List(o.Dir)
	if err != nil {
		return "", 0 // as above
	}
	for _, other := range names {
		digits, isLog := strings.CutSuffix(other, ".log")
		if n, err := strconv.ParseUint(digits, 10, 64); isLog && err == nil && n > number {
			name, number = path.Join(o.Dir, other), n
		}
	}
	return name, number
}

// syncedBeyond reports whether a log that can be read up to end had been synced beyond that point. It follows
// the chunk headers, because the payloads between them contain clients' data.
func syncedBeyond(log io.ReaderAt, number uint64, end int64) bool {
	block := make([]byte, logBlock)
	for at := end / logBlock * logBlock; ; at += logBlock {
		n, _ := log.ReadAt(block, at) // less at the end of the log
		rest := block[min(n, int(max(0, end-at))):n]
		for len(rest) >= chunkHeader {
			chunk := chunkOf(rest)
			if chunk == nil || binary.LittleEndian.Uint32(chunk[chunkLog:]) != uint32(number) {
				return false
			}
			if int64(binary.LittleEndian.Uint64(chunk[chunkSynced:])) > end && binary.LittleEndian.Uint32(chunk) == checksum(chunk) {
				return true
			}
			rest = rest[len(chunk):]
		}
		if n < logBlock {
			return false
		}
	}
}
