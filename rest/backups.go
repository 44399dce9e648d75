package rest

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"mime"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Backups gives access to existing backups. For an unknown name, the error matches fs.ErrNotExist.
type Backups interface {
	// List returns the backups, newest first.
	List() ([]apitypes.BackupInfo, error)
	// Open returns the files of a backup.
	Open(name string) (fs.FS, error)
	Delete(name string) error
}

type backupList struct {
	Backups []apitypes.BackupInfo `json:"backups" nullable:"false"`
}

type backupName struct {
	Name string `path:"name" maxLength:"255"`
}

const tarType = "application/x-tar"

func (api *nodeAPI) backupFileOperations(a huma.API) {
	register(a, operation{
		id: "listBackups", method: http.MethodGet, path: "/backups", scope: apitypes.ScopeAdmin, tag: "node", summary: "List backups, newest first",
	}, api.listBackups)
	register(a, operation{
		id: "deleteBackup", method: http.MethodDelete, path: "/backups/{name}", scope: apitypes.ScopeAdmin, tag: "node", summary: "Delete a backup", asks: true,
		errors: []int{http.StatusNotFound},
	}, api.deleteBackup)
	download := (&operation{
		id: "downloadBackup", method: http.MethodGet, path: "/backups/{name}", scope: apitypes.ScopeAdmin, tag: "node", summary: "Download a backup as a tar archive",
		errors: []int{http.StatusNotFound},
	}).describe(a)
	huma.Register(a, returningTar(download), api.downloadBackup)
}

func returningTar(op huma.Operation) huma.Operation {
	op.Responses = map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{tarType: {Schema: &huma.Schema{Type: "string", Format: "binary"}}}}}
	return op
}

func (api *nodeAPI) listBackups(context.Context, *struct{}) (*body[backupList], error) {
	list := backupList{Backups: []apitypes.BackupInfo{}}
	if api.options.Backups != nil {
		all, err := api.options.Backups.List()
		if err != nil {
			return nil, backupProblem(err)
		}
		list.Backups = append(list.Backups, all...)
	}
	return respond(list), nil
}

func backupProblem(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return huma.Error404NotFound("there is no backup with this name; in a cluster, a backup stays on the node that made it")
	}
	return huma.Error500InternalServerError(err.Error())
}

func (api *nodeAPI) deleteBackup(ctx context.Context, in *backupName) (*struct{}, error) {
	addAudit(ctx, slog.String("name", in.Name))
	if api.options.Backups == nil {
		return nil, backupProblem(fs.ErrNotExist)
	}
	if err := Confirm(ctx, apitypes.BackupDeleted.Of(in.Name)); err != nil {
		return nil, err
	}
	return nil, backupProblem(api.options.Backups.Delete(in.Name))
}

func (api *nodeAPI) downloadBackup(ctx context.Context, in *backupName) (*huma.StreamResponse, error) {
	requireAudit(ctx, slog.String("name", in.Name)) // a backup contains payloads and password hashes
	if api.options.Backups == nil {
		return nil, backupProblem(fs.ErrNotExist)
	}
	if archives := api.archives(); archives != nil {
		if file, err := archives.OpenArchive(in.Name); err == nil {
			return api.downloadArchive(ctx, in.Name, file)
		}
	}
	files, err := api.options.Backups.Open(in.Name)
	if err != nil {
		return nil, backupProblem(err)
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		w := newTarResponse(ctx, in.Name)
		api.abortDownload(w, writeTar(w, in.Name, files))
	}}, nil
}

// tarResponse sets the headers of a download at the first write, so that an error can be sent until then.
type tarResponse struct {
	body  deadlineWriter
	name  string
	begun bool
}

func newTarResponse(ctx huma.Context, name string) *tarResponse {
	_, w := humago.Unwrap(ctx)
	return &tarResponse{name: name, body: deadlineWriter{w: w, control: http.NewResponseController(w), timeout: responseTimeout}}
}

// Write implements io.Writer.
func (t *tarResponse) Write(b []byte) (int, error) {
	if !t.begun {
		t.begun = true
		t.body.w.Header().Set("Content-Type", tarType)
		t.body.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": t.name + ".tar"}))
	}
	return t.body.Write(b)
}

// abortDownload closes the connection if err is not nil.
func (api *nodeAPI) abortDownload(w *tarResponse, err error) {
	if err != nil {
		api.options.Logger.Warn("backup download failed", "name", w.name, "err", err)
		panic(http.ErrAbortHandler) // the reader must not mistake it for a complete response
	}
}

// writeTar writes the regular files as an archive that unpacks into the directory dir.
func writeTar(w io.Writer, dir string, files fs.FS) error {
	archive := tar.NewWriter(w)
	err := fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		file, err := files.Open(path)
		if err != nil {
			return err
		}
		info, err := file.Stat()
		if err == nil {
			err = archive.WriteHeader(&tar.Header{Name: dir + "/" + path, Mode: 0o600, Size: info.Size(), ModTime: info.ModTime().Truncate(time.Second)})
		}
		if err == nil {
			_, err = io.Copy(archive, file)
		}
		return errors.Join(err, file.Close())
	})
	if err != nil {
		return err
	}
	return archive.Close()
}
