package winservice

import (
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// account is the SID of NT SERVICE\linnet, whose name cannot be resolved before the service exists. Windows
// derives it from the SHA-1 of the service's name, as "sc showsid linnet" shows.
const account = wholefile.ServiceAccount

// homeACL makes administrators the owners of home, and grants access only to them, the system and the
// service. Without it all users could read what is under ProgramData, and add files there.
const homeACL = "O:BAD:P(A;OICI;FA;;;BA)(A;OICI;FA;;;SY)(A;OICI;FA;;;" + account + ")"

// makeHome creates the service's folder, or restricts access to one that an administrator has created.
func makeHome() error {
	wanted, err := windows.SecurityDescriptorFromString(homeACL)
	if err != nil {
		return err
	}
	path, err := windows.UTF16PtrFromString(home())
	if err != nil {
		return err
	}
	attributes := windows.SecurityAttributes{SecurityDescriptor: wanted}
	attributes.Length = uint32(unsafe.Sizeof(attributes))
	if err = windows.CreateDirectory(path, &attributes); errors.Is(err, windows.ERROR_ALREADY_EXISTS) {
		err = restrictHome(wanted)
	}
	if err != nil {
		return fmt.Errorf("folder %s: %w", home(), err)
	}
	return nil
}

func restrictHome(wanted *windows.SECURITY_DESCRIPTOR) error {
	there, err := windows.GetNamedSecurityInfo(home(), windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err != nil {
		return err
	}
	owner, _, err := there.Owner()
	if err != nil {
		return err
	}
	me, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return err
	}
	if !owner.IsWellKnown(windows.WinBuiltinAdministratorsSid) && !owner.IsWellKnown(windows.WinLocalSystemSid) && !owner.Equals(me.User.Sid) {
		return errors.New("it was created by another user, who could control access to the broker; move it away")
	}
	list, _, err := wanted.DACL()
	if err != nil {
		return err
	}
	return windows.SetNamedSecurityInfo(home(), windows.SE_FILE_OBJECT,
		windows.DACL_SECURITY_INFORMATION|windows.PROTECTED_DACL_SECURITY_INFORMATION, nil, nil, list, nil)
}
