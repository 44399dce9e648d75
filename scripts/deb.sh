#!/usr/bin/env bash
# Builds the Debian package from the work tree. With --install, as root, it also installs the
# package, runs the binary, and removes the package:
#   scripts/deb.sh [--install] [OUT]
# VERSION and ARCH (amd64, arm64, arm) can be set. It uses your Go settings, so it reuses earlier builds. Use scripts/dist.sh for releases.
set -euo pipefail
cd "$(dirname "$0")/.."

install=
if [ "${1:-}" = --install ]; then install=1; shift; fi
out=$(go run -C tools/dist . -source "$PWD" -out "$PWD/bin" -version "${VERSION:-}" -trial "linux/${ARCH:-$(go env GOARCH)}")
if [ $# = 1 ]; then
	mkdir -p "$(dirname "$1")"
	mv "$out" "$1"
	out=$1
fi
echo "$out: $(stat -c %s "$out") bytes"
[ -n "$install" ] || exit 0

work=$(mktemp -d)
pid=
had_user=$(getent passwd linnet || true)
cleanup() {
	[ -z "$pid" ] || kill "$pid" 2>/dev/null || true
	[ -z "$pid" ] || wait "$pid" 2>/dev/null || true
	if dpkg-query -W linnet >/dev/null 2>&1; then dpkg --purge linnet >/dev/null; fi
	[ -n "$had_user" ] || ! getent passwd linnet >/dev/null || deluser --quiet linnet
	rm -rf "$work"
}
trap cleanup EXIT

if dpkg-query -W -f '${Status}' linnet 2>/dev/null | grep -q 'ok installed'; then
	echo "linnet is installed already, and this would remove it: not touched" >&2
	trap - EXIT
	exit 1
fi
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 "$(realpath "$out")" >/dev/null
linnet version
# Only a binary that is linked to the C library may depend on it.
if [ "$(go env CGO_ENABLED)" = 0 ]; then [ "$(dpkg-query -W -f '${Depends}' linnet)" = adduser ]; fi
getent passwd linnet >/dev/null
# The unit must be enabled even if systemd is not running, as in an image.
[ -L /etc/systemd/system/multi-user.target.wants/linnet.service ]
[ "$(stat -c '%a %U' /usr/bin/linnet /etc/default/linnet /usr/lib/systemd/system/linnet.service | sort -u | tr '\n' ,)" = '644 root,755 root,' ]
dpkg-query -W -f '${Conffiles}\n' linnet | grep -q /etc/default/linnet
setpriv --reuid=linnet --regid=linnet --clear-groups test -x /etc/linnet -a ! -w /etc/linnet
# Run as the service user, like the unit does.
install -d -o linnet -g linnet -m 0700 "$work/data"
chmod 755 "$work"
setpriv --reuid=linnet --regid=linnet --clear-groups \
	linnet serve --unix "$work/data/s" -p off -ws off --data "$work/data" >"$work/log" 2>&1 &
pid=$!
for i in $(seq 100); do
	if [ -S "$work/data/s" ] && linnet healthcheck -L "unix://$work/data/s" 2>/dev/null; then break; fi
	if [ "$i" = 100 ]; then
		echo "the installed broker does not answer:" >&2
		cat "$work/log" >&2
		exit 1
	fi
	sleep 0.1
done
kill "$pid"
wait "$pid"
pid=
dpkg --remove linnet >/dev/null
[ ! -e /usr/bin/linnet ]
[ -e /etc/default/linnet ]
echo 'installed, run, removed'
