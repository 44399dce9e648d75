package members

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"sync"
	"time"

	"github.com/linnetmq/linnet/rest"
)

// answerHead is the note before the body of an answer. The body is in chunks as in HTTP/1.1, so
// that one which breaks off is not taken for whole.
type answerHead struct {
	Status      int    `json:"status"`
	ContentType string `json:"content_type"`
}

// AnswerBy names the management API that answers the questions of other members, before the server serves.
func (s *Set) AnswerBy(api *rest.Handler) {
	if s != nil {
		s.api = api
	}
}

// askTimeout is how long a member may take to begin its answer. That may itself wait 3 s for a third one.
const askTimeout = 3500 * time.Millisecond

// ask implements rest.Options.AskMember. A long answer ends when the member falls silent.
func (s *Set) ask(ctx context.Context, member string, q rest.MemberQuestion, w http.ResponseWriter) error {
	o, deadline := s.named(member), time.Now().Add(askTimeout)
	if o == nil {
		return rest.ErrNoMember
	}
	if s.isSilent(o) {
		return cmp.Or(o.known().silence, errSilent)
	}
	conn, err := s.dial(o, hello{Purpose: forQuestion, Question: &q})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer closeWith(ctx, conn)()
	defer closeWith(o.untilSilent(), conn)()
	var head answerHead
	_ = conn.SetReadDeadline(deadline) // else the read fails
	if err := readNote(conn, &head); err != nil || head.Status < http.StatusOK || head.Status > 599 {
		return errSilent
	}
	_ = conn.SetReadDeadline(time.Time{}) // likewise
	w.Header().Set("Content-Type", head.ContentType)
	w.WriteHeader(head.Status)
	if _, err = io.Copy(w, httputil.NewChunkedReader(conn)); errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errSilent
	}
	return err
}

// answer answers a question, until the member that asks hangs up or ends.
func (s *Set) answer(o *other, q *rest.MemberQuestion, conn net.Conn) error {
	ctx, cancel := context.WithCancel(o.ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	closeWith(ctx, conn)
	reader.Go(func() {
		_, _ = conn.Read(make([]byte, 1)) // nothing comes but the end
		cancel()
	})
	w := &answerWriter{conn: conn, body: httputil.NewChunkedWriter(conn), header: http.Header{}}
	s.api.AnswerMember(ctx, *q, w)
	w.WriteHeader(http.StatusOK)
	if ctx.Err() == nil {
		_ = w.body.Close() // else the other member finds the end missing
	}
	return nil
}

// answerWriter writes an answer to the member that has asked.
type answerWriter struct {
	conn   net.Conn
	body   io.WriteCloser
	header http.Header
	begun  bool
}

// Header implements http.ResponseWriter.
func (w *answerWriter) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *answerWriter) WriteHeader(status int) {
	if !w.begun {
		w.begun = true
		_ = writeNote(w.conn, answerHead{status, w.header.Get("Content-Type")}) // else the next write fails
	}
}

// Write implements http.ResponseWriter.
func (w *answerWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.body.Write(b)
}

// Flush implements http.Flusher.
func (w *answerWriter) Flush() { w.WriteHeader(http.StatusOK) }

// SetWriteDeadline is for http.ResponseController.
func (w *answerWriter) SetWriteDeadline(t time.Time) error { return w.conn.SetWriteDeadline(t) }
