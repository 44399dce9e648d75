package serve

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// questions is a script's state for the commands ask, confirm and askedall.
type questions struct {
	last         []string // the arguments of ask
	confirmation string
	confirmed    []*http.Request
}

type questionsKey struct{}

func questionsOf(ts *testscript.TestScript) *questions {
	q, _ := ts.Value(questionsKey{}).(*questions) // Setup has added it
	return q
}

// send sends the last request with a Linnet-Confirm header. It returns the status and either the codes and counts, or the body.
func (q *questions) send(ts *testscript.TestScript, header string) (result string) {
	body, kind := strings.Join(q.last[2:], ""), "application/json"
	if name, isFile := strings.CutPrefix(body, "@"); isFile {
		body, kind = ts.ReadFile(name), "text/csv"
	}
	r, err := http.NewRequestWithContext(context.Background(), q.last[0], strings.TrimSpace(ts.ReadFile("linnet-data/admin-url"))+"/api/v1"+q.last[1], strings.NewReader(body))
	ts.Check(err)
	r.Header.Set("Content-Type", kind)
	r.Header.Set(apitypes.ConfirmHeader, header)
	r.SetBasicAuth("admin", strings.TrimSpace(ts.ReadFile("linnet-data/admin-secret")))
	resp, err := (&http.Client{Timeout: patience}).Do(r)
	ts.Check(err)
	text, err := io.ReadAll(resp.Body)
	ts.Check(err)
	ts.Check(resp.Body.Close())
	if resp.Header.Get(apitypes.CodeHeader) != apitypes.CodeUnconfirmed {
		if resp.StatusCode < http.StatusMultipleChoices {
			q.confirmed = append(q.confirmed, r)
		}
		return fmt.Sprintf("%d %s", resp.StatusCode, strings.TrimSpace(string(text)))
	}
	var question rest.Unconfirmed
	ts.Check(json.Unmarshal(text, &question))
	ts.Logf("%s", question.Detail)
	q.confirmation, result = question.Confirmation, resp.Status[:3]
	for _, e := range question.Effects {
		result += " " + strings.TrimSuffix(fmt.Sprintf("%s=%d", e.Code, e.Count), "=0")
	}
	return result
}

func askAPI(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 3 {
		ts.Fatalf("usage: ask effects METHOD path [body]")
	}
	q := questionsOf(ts)
	q.last = args[1:]
	ts.Check(poll(func() error {
		for range 2 { // a question changes nothing
			got := q.send(ts, apitypes.ConfirmEffects)
			if !strings.HasPrefix(got, "428 ") {
				ts.Fatalf("no question: %s", got)
			}
			if want := "428 " + args[0]; got != want { // messages may still be on their way
				return fmt.Errorf("got %s, want %s", got, want)
			}
		}
		return nil
	}))
}

func confirmAPI(ts *testscript.TestScript, neg bool, _ []string) {
	q := questionsOf(ts)
	result := q.send(ts, q.confirmation)
	if strings.HasPrefix(result, "2") == neg {
		ts.Fatalf("unexpected response: %s", result)
	}
	_, err := fmt.Fprintln(ts.Stdout(), result)
	ts.Check(err)
}

// askedAll checks that every operation that writes has either been confirmed, or is in a file with the reason why not.
func askedAll(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: askedall file")
	}
	_, text, err := requestAPI(ts, []string{http.MethodGet, "/api/v1/openapi.json"})
	ts.Check(err)
	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	ts.Check(json.Unmarshal(text, &document))
	mux, open := http.NewServeMux(), map[string]string{} // the IDs by pattern
	for path, methods := range document.Paths {
		for method, op := range methods {
			if pattern := strings.ToUpper(method) + " " + path; method != "get" {
				open[pattern] = op.OperationID
				mux.Handle(pattern, http.NotFoundHandler())
			}
		}
	}
	for _, r := range questionsOf(ts).confirmed {
		_, pattern := mux.Handler(r)
		delete(open, pattern)
	}
	unconfirmed := slices.Sorted(maps.Values(open))
	var listed []string
	for line := range strings.Lines(ts.ReadFile(args[0])) {
		if !strings.HasPrefix(line, "#") {
			listed = append(listed, strings.Fields(line)...)
		}
	}
	missing := slices.DeleteFunc(slices.Clone(unconfirmed), func(id string) bool { return slices.Contains(listed, id) })
	stale := slices.DeleteFunc(listed, func(id string) bool { return slices.Contains(unconfirmed, id) })
	if len(missing)+len(stale) > 0 {
		ts.Fatalf("confirm %v in this script, or list them in %s with the reason; remove %v from it", missing, args[0], stale)
	}
}

func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: capture VAR regexp")
	}
	found := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
	if len(found) < 2 {
		ts.Fatalf("no match for %s", args[1])
	}
	ts.Setenv(args[0], found[1])
}
