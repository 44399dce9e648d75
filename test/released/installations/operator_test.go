package installations

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

func (t *task) command(ctx context.Context) string {
	save, show := t.option("save"), t.option("show")
	must(t.t, os.MkdirAll(t.node.dir, 0o700))
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, t.program, t.args...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = t.node.dir, strings.NewReader(password+"\n"), &stderr
	cmd.Env = append(cmd.Environ(), t.node.env()...)
	out, err := cmd.Output()
	t.detail = string(out) + stderr.String()
	if err != nil {
		return err.Error()
	}
	if save != "" {
		writeFile(t.t, t.node.path(save), string(out))
	}
	return ok + showFields(out, show)
}

func (t *task) api(ctx context.Context) string {
	show, login := t.option("show"), t.option("account")
	if login != "" {
		login += ":" + password
	} else {
		login = "admin:" + t.secret(cmp.Or(t.option("key"), dataDir+"/admin-secret"))
	}
	status, body, err := t.node.request(ctx, t.args[0], "/api/v1/"+t.args[1], strings.Join(t.args[2:], " "), login)
	if err != nil {
		return t.failed(err)
	}
	t.detail = string(body)
	return strconv.Itoa(status) + showFields(body, show)
}

func (t *task) secret(file string) string { return strings.TrimSpace(readFile(t.t, t.node.path(file))) }

func (n *node) request(ctx context.Context, method, path, body, login string) (int, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.admin+path, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if username, secret, found := strings.Cut(login, ":"); found {
		request.SetBasicAuth(username, secret)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Close = true // the broker may restart before the next request
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, text, err
}

// showFields returns a line for each of the comma-separated paths into a JSON document. Other fields are not
// compared, because a release may add some.
func showFields(document []byte, paths string) string {
	if paths == "" {
		return ""
	}
	if !json.Valid(document) { // JSON Lines count as a list
		document = fmt.Appendf(nil, "[%s]", bytes.ReplaceAll(bytes.TrimSpace(document), []byte("\n"), []byte(",")))
	}
	var root any
	if json.Unmarshal(document, &root) != nil {
		return "\nnot JSON"
	}
	var lines strings.Builder
	for path := range strings.SplitSeq(paths, ",") {
		value, _ := json.Marshal(field(root, path)) // it was decoded from JSON
		fmt.Fprintf(&lines, "\n%s: %s", path, value)
	}
	return lines.String()
}

var itemSelector = regexp.MustCompile(`^\[(\w+)=(\w+)\]\.(.*)`)

// field follows a path such as "bridges.name", through every item of a list. "alarms.[name=backup].text" selects
// some items.
func field(value any, path string) any {
	if path == "" {
		return value
	}
	switch value := value.(type) {
	case map[string]any:
		name, rest, _ := strings.Cut(path, ".")
		return field(value[name], rest)
	case []any:
		if match := itemSelector.FindStringSubmatch(path); match != nil {
			isOther := func(item any) bool { return field(item, match[1]) != match[2] }
			return field(slices.DeleteFunc(slices.Clone(value), isOther), match[3])
		}
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = field(item, path)
		}
		return items
	}
	return nil
}

func (t *task) edit(context.Context) string {
	path := t.node.path(t.args[0])
	text := readFile(t.t, path)
	if !strings.Contains(text, t.args[1]) {
		t.t.Fatalf("%s does not contain %q:\n%s", path, t.args[1], text)
	}
	// A running broker must not see half of the file.
	writeFile(t.t, path+".new", strings.ReplaceAll(text, t.args[1], t.args[2]))
	must(t.t, os.Rename(path+".new", path))
	return ok
}

func (t *task) copyFile(context.Context) string {
	for _, target := range t.args[1:] {
		writeFile(t.t, t.node.path(target), readFile(t.t, t.node.path(t.args[0])))
	}
	return ok
}

func (t *task) move(context.Context) string {
	must(t.t, os.Rename(t.node.path(t.args[0]), t.node.path(t.args[1])))
	return ok
}

func (t *task) protect(context.Context) string {
	must(t.t, os.Chmod(t.node.path(t.args[0]), 0o400))
	return ok
}

func (t *task) count(context.Context) string {
	return strconv.Itoa(strings.Count(readFile(t.t, t.node.path(t.args[0])), t.args[1]))
}
