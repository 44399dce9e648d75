package scripts

import "testing"

const install = "exec scripts/install-test-needs.sh"

// fakeApt installs the package "new" as a maintainer script would, upgrades "old", and runs $FAULT. Meanwhile,
// an administrator enables a timer of "old".
const fakeApt = `
case $* in
update* | *--download-only*) exit ;;
*--simulate*) printf '%s\n' 'Inst old [1] (2)' 'Inst new (1) []' 'Conf old (2)' 'Conf new (1)'; exit ;;
esac
ln -sf /lib/systemd/system/{new.{service,socket,timer},old.timer} etc/systemd/system/a.wants/
ln -sf /lib/systemd/system/new.service etc/systemd/system/alias.service
ln -sf ../init.d/new etc/rc2.d/S01new
eval "$FAULT"
usr/sbin/policy-rc.d new start || echo $? >refused
touch new.installed`

func newDebian(t *testing.T) sandbox {
	t.Helper()
	s := newSandbox(t, "flock", "setsid")
	s.fake("id", "echo 0")
	s.fake("npm", `echo "$3" >>npm.log; mkdir -p "$3/node_modules"; touch "$3/node_modules/.package-lock.json"`)
	s.fake("apt-get", fakeApt)
	s.fake("dpkg", "")
	s.fake("dpkg-query", `if [ "$1" = -W ]; then [ -e "$3.installed" ]; echo install ok installed; exit; fi
		shift; for p; do printf '%s\n' /lib/systemd/system/$p.{service,socket,timer} /etc/init.d/$p; done`)
	s.run(`mkdir -p run usr/sbin var/lib etc/rc2.d etc/systemd/system/a.wants
		printf 'old\nnew # a comment\n' >scripts/test-packages.txt; touch old.installed
		ln -s /lib/systemd/system/old.service etc/systemd/system/a.wants/; ln -s ../init.d/old etc/rc2.d/S01old`)
	return s
}

func TestInstallLeavesServicesAlone(t *testing.T) {
	policies := map[string]string{
		"no policy":     "",
		"policy file":   "echo 'exit 0' >usr/sbin/policy-rc.d; chmod 750 usr/sbin/policy-rc.d",
		"dangling link": "ln -s missing usr/sbin/policy-rc.d",
	}
	faults := map[string]string{
		"success": "", "apt fails": "exit 100",
		"SIGINT": "kill -INT -$GROUP", "SIGTERM": "kill -TERM -$GROUP", "SIGKILL": "kill -KILL -$GROUP",
	}
	for policy, create := range policies {
		for name, fault := range faults {
			t.Run(policy+"/"+name, func(t *testing.T) {
				s := newDebian(t)
				s.run(create)
				const files = `find usr/sbin var/lib -mindepth 1 -printf '%p %i %m %s %l\n'`
				before := s.run(files)
				// A shell that was started in the background ignores SIGINT, so the script may succeed.
				if out, err := s.try("FAULT='" + fault + "' " + install); (err == nil) != (fault == "") && name != "SIGINT" {
					t.Fatalf("unexpected result %v:\n%s", err, out)
				}
				if name == "SIGKILL" {
					s.run("usr/sbin/policy-rc.d old restart")
					s.run(install, "finishing an installation")
				}
				s.equal(files, before)
				s.equal(`find etc -type l -printf '%f\n' | sort`, "K01new S01old old.service old.timer")
				if name != "apt fails" {
					s.equal("cat refused", "101")
					s.equal(install, "")
				}
			})
		}
	}
}

func TestInstallListsWhatItCannotInstall(t *testing.T) {
	s := newDebian(t)
	s.fake("id", "echo 1000")
	s.run(install, "skipped: new\n", "sudo scripts/install-test-needs.sh")
	s.run("[ ! -e new.installed ]; rm bin/{apt-get,dpkg-query}")
	s.equal(install+" npm", "")
	s.run("rm bin/npm; "+install, "apt-get install old new npm\n")
}

func TestInstallFindsNpmPackagesWithoutGit(t *testing.T) {
	s := newDebian(t)
	s.run(`for d in a bin/b node_modules/c; do mkdir -p $d/npmtest; touch -d yesterday $d/npmtest/package-lock.json; done`)
	s.run(install + " npm")
	s.run(install + " npm")
	s.equal("[ ! -e new.installed ]; cat npm.log", "./a/npmtest")
}
