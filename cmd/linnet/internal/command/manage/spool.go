package manage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// spoolAfter is the pause between two reads after which a spooler gives up on its reader's pace.
const spoolAfter = 250 * time.Millisecond

// spooler reads an export for a program that may be slow. The broker ends a response that is not read for 30 seconds, so
// as soon as its reader pauses, the spooler moves the rest to a temporary file.
type spooler struct {
	body    io.ReadCloser
	timer   *time.Timer   // runs between two reads of body; nil at other times
	spooled chan struct{} // closed when spool has returned

	file   *os.File // nil unless the rest is in it
	err    error    // follows the content of file
	noFile error    // why there is no file, although the reader has paused
}

func newSpooler(body io.ReadCloser) *spooler {
	return &spooler{body: body, spooled: make(chan struct{})}
}

// Read implements io.Reader.
func (s *spooler) Read(b []byte) (n int, err error) {
	s.stop()
	if s.file != nil {
		if n, err = s.file.Read(b); errors.Is(err, io.EOF) && s.err != nil {
			err = s.err
		}
		return n, err
	}
	switch n, err = s.body.Read(b); {
	case err == nil && s.noFile == nil:
		s.timer = time.AfterFunc(spoolAfter, s.spool)
	case err != nil && !errors.Is(err, io.EOF) && s.noFile != nil:
		err = fmt.Errorf("%w; the broker waits at most 30 s for a slow reader, so redirect the output to a file, or set TMPDIR (%w)", err, s.noFile)
	}
	return n, err
}

// stop stops the timer, or waits for spool.
func (s *spooler) stop() {
	if s.timer != nil && !s.timer.Stop() {
		<-s.spooled
	}
	s.timer = nil
}

func (s *spooler) spool() {
	defer close(s.spooled)
	if s.file, s.noFile = os.CreateTemp("", "linnet-export-"); s.noFile != nil {
		return
	}
	_ = os.Remove(s.file.Name()) // so that a signal leaves nothing behind; on Windows, Close removes it
	_, s.err = io.Copy(s.file, s.body)
	if _, err := s.file.Seek(0, io.SeekStart); err != nil {
		s.err = err
	}
}

// Close closes the response, and deletes the file.
func (s *spooler) Close() error {
	err := s.body.Close()
	if s.stop(); s.file != nil {
		_, _ = s.file.Close(), os.Remove(s.file.Name()) // nothing in it is needed, and it may be gone
	}
	return err
}
