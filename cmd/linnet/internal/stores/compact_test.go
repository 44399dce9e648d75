package stores

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/mqtt"
)

func TestCompactReportsTheSizeOfTheClosedStore(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	store := offlineStore{engines["pebble"], filepath.Join(data, dirName)}
	opened, err := storage.New(func() (kv.KV, error) { return store.open(store.dir) }, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	tx := opened.Begin()
	for i := range 1000 {
		tx.Retain(&mqtt.StoredBody{Topic: fmt.Sprint("t/", i), Payload: []byte(rand.Text())})
	}
	done := make(chan error, 1)
	tx.Commit(mqtt.StoreSynced, func(err error) { done <- err })
	if err := errors.Join(<-done, opened.Close()); err != nil {
		t.Fatal(err)
	}

	var out strings.Builder
	cmd := NewCommand(cli.Streams{Out: &out, Err: &out}, nil)
	cmd.SetArgs([]string{"compact", "--data", data})
	before, errBefore := DirSize(store.dir)
	err = cmd.Execute()
	after, errAfter := DirSize(store.dir)
	if err := errors.Join(errBefore, err, errAfter); err != nil || before == 0 {
		t.Fatal(before, err)
	}
	if want := fmt.Sprintf(": %s on disk, %s before\n", bytesize.Format(after), bytesize.Format(before)); !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %q, want %q", &out, want)
	}
}
