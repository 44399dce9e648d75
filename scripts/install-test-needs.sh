#!/usr/bin/env bash
# Installs what "make test-all" needs and is missing: the Debian packages in test-packages.txt, and the npm
# packages of every npmtest/package-lock.json. With the argument npm, it installs only the latter, and with samba,
# the domain controller for "make acceptance":
#   scripts/install-test-needs.sh [npm|samba]
# The tests start their own servers, so no service is started or left enabled, and existing services keep running.
# Without root, or on other systems, it lists the packages and continues. It must work in the Bash 3.2 of macOS.
set -euo pipefail
case $* in
'' | npm | samba) ;;
*) echo "usage: $0 [npm|samba]" >&2; exit 2 ;;
esac
cd "$(dirname "$0")/.."

root=${DPKG_ROOT:-} # set by the tests of this script
policy=$root/usr/sbin/policy-rc.d
saved_policy=$policy.before-linnet-tests
# This directory exists only during an installation. After a SIGKILL, the next run uses it to clean up.
state=$root/var/lib/linnet-test-needs
# Without --no-remove, MariaDB would replace an installed MySQL.
apt_install=(apt-get install -y -qq --no-install-recommends --no-remove -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3)

has() { command -v "$1" >/dev/null; }

# boot_links lists the links that enable systemd units and SysV init scripts.
boot_links() {
	local link
	for link in "$root"/etc/systemd/{system,user}/{*,*/*} "$root"/etc/rc?.d/S*; do
		if [ -L "$link" ]; then echo "$link"; fi
	done
}

# install_policy creates the script that packages consult before they start, stop or reload a service. It refuses
# only our own installation, so that it does not affect anything else, such as log rotation.
install_policy() {
	cat >"$state/policy" <<-EOT
		#!/bin/sh
		# A temporary file of Linnet's install-test-needs.sh.
		[ -z "\$LINNET_NO_SERVICES" ] || exit 101
		[ ! -x "$saved_policy" ] || exec "$saved_policy" "\$@"
	EOT
	chmod 755 "$state/policy"
	if [ -e "$policy" ] || [ -L "$policy" ]; then mv "$policy" "$saved_policy"; fi
	mv "$state/policy" "$policy"
}

restore_policy() {
	if grep -qs LINNET_NO_SERVICES "$policy"; then rm "$policy"; fi
	if [ -e "$saved_policy" ] || [ -L "$saved_policy" ]; then mv "$saved_policy" "$policy"; fi
}

# disable_new_services disables each link that is new and points to a file of a new package. The result is that of
# "systemctl disable" and "update-rc.d disable", which package upgrades preserve.
disable_new_services() {
	local link target files
	[ -s "$state/packages" ] || return 0
	# If apt failed, dpkg does not know some of the packages.
	files=$(xargs dpkg-query -L <"$state/packages" 2>/dev/null | sed -nE 's,.*/(systemd/system|systemd/user|init\.d)/,,p') || true
	boot_links | while read -r link; do
		target=$(readlink "$link")
		if grep -qxF "$link" "$state/links" || ! grep -qxF -- "${target##*/}" <<<"$files"; then continue; fi
		case $link in
		"$root"/etc/rc?.d/S*) mv "$link" "${link%/*}/K${link##*/S}" ;;
		*) rm "$link" ;;
		esac
	done
	if [ -d "$root/run/systemd/system" ]; then systemctl daemon-reload; fi
}

clean_up() {
	trap '' HUP INT TERM
	restore_policy
	disable_new_services
	rm -rf "$state"
	trap - EXIT HUP INT TERM
}

# without_services runs apt or dpkg and cleans up. An interrupt takes effect only when the command has finished:
# otherwise the next use of apt would configure the remaining packages, and start their services.
without_services() {
	trap clean_up EXIT
	trap 'exit 129' HUP
	trap 'exit 130' INT
	trap 'exit 143' TERM
	restore_policy
	install_policy
	local output
	# On Ubuntu, needrestart would restart the services whose libraries were upgraded.
	if ! output=$(
		trap '' HUP INT TERM
		LINNET_NO_SERVICES=1 NEEDRESTART_SUSPEND=1 DEBIAN_FRONTEND=noninteractive setsid --wait "$@" </dev/null 2>&1
	); then
		tail -n 40 <<<"$output" >&2
		echo "The installation failed. Run this script again to finish it: apt or dpkg would start the new services." >&2
		exit 1
	fi
	clean_up
}

install_packages() {
	echo "downloading $*"
	apt-get update -qq -o Acquire::Retries=3
	"${apt_install[@]}" --download-only "$@"
	# The new packages include dependencies and what a failed run left unconfigured, but not upgrades.
	local packages
	packages=$("${apt_install[@]}" --simulate "$@" |
		awk '$1 == "Inst" && $3 ~ /^\[/ { upgraded[$2] } $1 == "Conf" && !($2 in upgraded) { print $2 }')
	echo "installing them with their services disabled; this step cannot be interrupted"
	mkdir -p "$state"
	boot_links >"$state/links"
	echo "$packages" >"$state/packages"
	without_services "${apt_install[@]}" "$@"
}

debian_packages() {
	if ! has dpkg-query || ! has apt-get; then
		[ $# = 0 ] || echo "Cannot check the packages on this system. Some tests fail or are skipped unless you install the equivalent of: apt-get install $*" >&2
		return
	fi
	if [ "$(id -u)" = 0 ]; then
		exec 9>"$root/run/linnet-test-needs.lock"
		flock 9
		if [ -d "$state" ]; then
			echo "finishing an installation that was killed"
			without_services dpkg --configure --pending
		fi
	fi
	local package missing=()
	for package; do
		[[ $(dpkg-query -W -f='${Status}' "$package" 2>/dev/null) == *'ok installed'* ]] || missing+=("$package")
	done
	[ ${#missing[@]} != 0 ] || return 0
	if [ "$(id -u)" = 0 ]; then
		install_packages "${missing[@]}"
	else
		echo "Tests that need these missing packages will fail or be skipped: ${missing[*]}" >&2
		echo "To install them without starting their services, run: sudo scripts/install-test-needs.sh" >&2
	fi
}

npm_packages() {
	local lock dir
	find . \( -name node_modules -o -name '.?*' -o -path ./bin \) -prune -o -path '*/npmtest/package-lock.json' -print | while read -r lock; do
		dir=${lock%/*}
		if [ "$dir/node_modules/.package-lock.json" -nt "$lock" ]; then continue; fi
		if ! has npm; then
			echo "npm is missing, so the tests that use $dir will fail or be skipped." >&2
			continue
		fi
		echo "installing the npm packages of $dir"
		npm ci --prefix "$dir" --no-audit --no-fund --loglevel=error </dev/null
		# After sudo, the owner of the clone must still be able to update them.
		if [ "$(id -u)" = 0 ] && [ -n "${SUDO_UID:-}" ] && [ ! -O "$dir" ]; then
			chown -hR --reference="$dir" "$dir/node_modules"
		fi
	done
}

if [ "${1:-}" = samba ]; then
	debian_packages samba samba-ad-provision samba-dsdb-modules samba-vfs-modules
	exit
fi
wanted=
[ "${1:-}" = npm ] || wanted=$(sed 's/#.*//' scripts/test-packages.txt)
# Some Node.js packages include npm and conflict with Debian's separate package.
has npm || wanted="$wanted npm"
# shellcheck disable=SC2086 # a list
debian_packages $wanted
npm_packages
