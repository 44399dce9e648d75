package pebble

import (
	"io"
	"path"

	"github.com/cockroachdb/pebble/v2/record"
)

// warnOfManifest logs a warning if the end of the manifest cannot be read. Pebble treats that as a write
// interrupted by a power cut, which is harmless: what that write listed is still in the logs. If the file was
// damaged later, what it listed is lost, and nobody else would report it.
func warnOfManifest(o Options) {
	name := manifest(o.FS, o.Dir)
	f, err := o.FS.Open(path.Join(o.Dir, path.Base(name)))
	if err != nil {
		return // there is none yet, or opening the store will report why
	}
	defer func() { _ = f.Close() }() // it was only read
	info, err := f.Stat()
	if err != nil {
		return // as above
	}
	if read := readRecords(f, 0); read < info.Size() {
		o.Logger.Warn("cannot read the end of the store manifest; this is harmless after a power failure during a write, otherwise messages may be missing; compare with a backup",
			"file", path.Join(o.Dir, path.Base(name)), "bytes", info.Size(), "read", read)
	}
}

// readRecords returns the offset up to which a manifest, or the log with the given number, can be read.
func readRecords(in io.Reader, number uint64) (read int64) {
	r := newLogReader(record.NewReader, in, number)
	for {
		next, err := r.Next()
		if err == nil {
			_, err = io.Copy(io.Discard, next)
		}
		if err != nil {
			return read
		}
		read = r.Offset()
	}
}
