package commands

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/syserr"
)

// withInstallationHint adds the remedy to an error that is caused by how the container image or the systemd unit runs
// the program.
func withInstallationHint(err error, in config.Installation, args []string) error {
	if err == nil || in.DataDir == "" {
		return err
	}
	denied, readOnly := errors.Is(err, fs.ErrPermission), errors.Is(err, syserr.EROFS)
	inImage, user := in.ImageRoot != "", fmt.Sprintf("%d:%d", os.Getuid(), os.Getgid())
	var hint string
	switch {
	case inImage && len(args) > 0 && path.Base(args[0]) == "mosquitto":
		hint = "remove the container's command, and Linnet loads /mosquitto/config/mosquitto.conf; for another file, use the command: -c FILE; " +
			"in place of /mosquitto-no-auth.conf, use: --allow-anonymous"
	case denied && in.MosquittoFile() != "" && os.Getuid() != mosquittoUser:
		hint = fmt.Sprintf(`the files of eclipse-mosquitto belong to user %[1]d, but this container runs as %[2]s; add --user %[1]d:%[1]d, or user: "%[1]d:%[1]d" in Compose`, mosquittoUser, user)
	case inImage && denied:
		hint = fmt.Sprintf(`this container runs as user %[1]s; mount a volume at that path and run "chown -R %[1]s" on it, or run the container as its owner with --user`, user)
	case inImage && readOnly:
		hint = "mount a writable volume at that path, or use a path under " + in.DataDir
	case readOnly:
		hint = `the systemd unit makes most directories read-only; to allow one, create it with "install -d -o linnet -g linnet DIRECTORY", ` +
			`run "systemctl edit linnet", add ReadWritePaths=DIRECTORY under [Service], and restart the service`
	case denied:
		hint = "the service runs as the user linnet, and has no access to /home or /root; to create a directory for it, run: install -d -o linnet -g linnet DIRECTORY"
	default:
		return err
	}
	return fmt.Errorf("%w\n  hint: %s", err, hint)
}

// mosquittoUser is the user and group ID in the eclipse-mosquitto image.
const mosquittoUser = 1883
