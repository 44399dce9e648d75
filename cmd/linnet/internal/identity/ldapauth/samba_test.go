//go:build acceptance && linux

//acceptance:part samba

package ldapauth

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/linnetmq/linnet/test/brokerproc"
)

// samba is Debian's Samba as a domain controller.
type samba struct {
	t   *testing.T
	dir string
}

func (d *samba) tool(args ...string) {
	if out, err := exec.Command("samba-tool", append(args, "--configfile="+d.dir+"/smb.conf")...).CombinedOutput(); err != nil {
		d.t.Errorf("samba-tool %v: %v\n%s", args, err, out)
	}
}

func (*samba) url() string                     { return "ldap://127.0.0.1" }
func (d *samba) addUser(name, password string) { d.tool("user", "create", name, password) }
func (d *samba) expire(name string)            { d.tool("user", "setexpiry", name, "--days=0") }

func (d *samba) resetPassword(name, password string) (endPeriod func()) {
	d.tool("user", "setpassword", name, "--newpassword="+password)
	return func() {} // it ends after a minute
}

func (d *samba) addGroup(name, member string) (rename func(string)) {
	d.tool("group", "add", name)
	d.tool("group", "addmembers", name, member)
	return func(to string) { d.tool("group", "rename", name, "--force-new-cn="+to) }
}

// TestSamba must run in a network namespace of its own, since Samba's ports are fixed; see "make acceptance".
func TestSamba(t *testing.T) {
	if all, _ := net.Interfaces(); len(all) == 0 || all[0].Flags&net.FlagUp != 0 {
		t.Fatal(`run this test as root, with -exec "unshare --net"`)
	}
	must(t, exec.Command("ip", "link", "set", "lo", "up").Run())
	d := &samba{t, t.TempDir()}
	settings := `[global]
netbios name = DC
realm = EXAMPLE.TEST
workgroup = EXAMPLE
server role = active directory domain controller
server services = ldap
ldap server require strong auth = no
old password allowed period = 1
tls enabled = no
`
	for _, key := range []string{"private dir", "binddns dir", "lock directory", "state directory", "cache directory", "pid directory", "ncalrpc dir", "[sysvol]\npath", "[netlogon]\npath"} {
		settings += key + " = " + t.TempDir() + "\n"
	}
	must(t, os.WriteFile(d.dir+"/smb.conf", []byte(settings), 0o600))
	d.tool("domain", "provision", "--realm=EXAMPLE.TEST", "--domain=EXAMPLE", "--host-name=dc", "--server-role=dc", "--dns-backend=NONE", "--adminpass="+correct)
	d.tool("domain", "passwordsettings", "set", "--account-lockout-threshold=10")
	if t.Failed() {
		return
	}
	p, err := brokerproc.Start(t.Context(), brokerproc.Options{
		Command: []string{"samba", "--foreground", "--no-process-group", "--debug-stdout", "--model=single", "--configfile=" + d.dir + "/smb.conf"}, Dir: d.dir, LogFile: d.dir + "/log",
	})
	must(t, err)
	t.Cleanup(func() { <-p.Done() })
	must(t, p.AwaitListening(t.Context(), "tcp", "127.0.0.1:389"))
	runDomainTests(t, d)
}
