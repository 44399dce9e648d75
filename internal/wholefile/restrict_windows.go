package wholefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"golang.org/x/sys/windows"
)

// ServiceAccount is the SID of the account of Linnet's service.
const ServiceAccount = "S-1-5-80-3207912094-1632506223-4247457782-4168291828-1693007960"

var (
	accessEntry = regexp.MustCompile(`\(.*\)`)
	// publicEntry matches, in SDDL, a grant to Everyone, Users, Authenticated Users, Interactive Users or Guests.
	publicEntry = regexp.MustCompile(`\(A;[^()]*;(WD|BU|AU|IU|BG)\)`)
)

// Restrict closes a new file or directory to the host's other users, since Windows ignores its mode. This user, the
// service, and accounts that the parent directory names individually have access.
func Restrict(path string) error {
	inherited := accessList(path)
	if !publicEntry.MatchString(inherited) {
		return nil
	}
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return err
	}
	named := strings.ReplaceAll(accessEntry.FindString(publicEntry.ReplaceAllString(inherited, "")), "ID;", ";") // no longer inherited
	return setAccessList(path, fmt.Sprintf("D:P%s(A;OICI;FA;;;%s)(A;OICI;FA;;;%s)", named, user.User.Sid, ServiceAccount))
}

// keepOwner gives file the access list of the one that it will replace, unless that is inherited anyway.
func keepOwner(file *os.File, path string) error {
	switch old := accessList(path); {
	case old == "":
		return Restrict(file.Name())
	case strings.HasPrefix(old, "D:P"):
		return setAccessList(file.Name(), old)
	}
	return nil
}

// accessList returns a DACL in SDDL, or "" if the file is missing or its file system has none.
func accessList(path string) string {
	descriptor, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil || descriptor == nil {
		return ""
	}
	return descriptor.String()
}

func setAccessList(path, sddl string) error {
	descriptor, err := windows.SecurityDescriptorFromString(sddl)
	if err != nil {
		return err
	}
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return err
	}
	const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(name, windows.READ_CONTROL|windows.WRITE_DAC, shareAll, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err == nil { // this sets exactly the given list; a new directory has no contents to pass it on to
		err = errors.Join(windows.SetKernelObjectSecurity(handle, windows.DACL_SECURITY_INFORMATION, descriptor), windows.CloseHandle(handle))
	}
	if err == nil || errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) { // a share may decide the permissions itself
		return nil
	}
	return fmt.Errorf("set the permissions of %s: %w", path, err)
}
