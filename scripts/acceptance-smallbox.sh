#!/usr/bin/env bash
# Runs a home under a container's memory limit (test/smallbox). The limit is a cgroup in a virtual machine without a
# network or swap, so this needs no root. On Debian for amd64, with the packages e2fsprogs and qemu-system-x86:
#   scripts/acceptance-smallbox.sh [-limit MIB]    # arguments are passed to the test
# LINNET_TEST_PROGRAM is a binary that is built already; ROOTS caches the kernel.
set -euo pipefail
cd "$(dirname "$0")/.."
PATH=$PATH:/usr/sbin
for p in apt-get mke2fs qemu-system-x86_64; do
	command -v $p >/dev/null || { echo "$0 needs $p: see its first lines" >&2; exit 1; }
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cache=${ROOTS:-$PWD/bin/roots}/smallbox root=$work/root
mkdir -p "$cache" "$root"/{bin,dev,proc,sys,tmp}
if [ ! -e "$cache/vmlinuz" ]; then
	kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ { print $2 }')
	(cd "$work" && apt-get download -q busybox-static "$kernel")
	dpkg --fsys-tarfile "$work"/busybox-static*.deb | tar -xO --wildcards '*bin/busybox' >"$cache/busybox"
	dpkg --fsys-tarfile "$work"/linux-image*.deb | tar -xO --wildcards './boot/vmlinuz-*' >"$work/vmlinuz"
	mv "$work/vmlinuz" "$cache"
fi

export CGO_ENABLED=0
[ -n "${LINNET_TEST_PROGRAM:-}" ] || "${GO:-go}" build -o "${LINNET_TEST_PROGRAM:=$work/linnet}" ./cmd/linnet
install "$LINNET_TEST_PROGRAM" "$root/bin/linnet"
install "$cache/busybox" "$root/bin"
"${GO:-go}" test -c -tags acceptance -o "$root/bin/smallbox" ./test/smallbox
[ "${1:-}" != -v ] || shift # it is always verbose
cat >"$root/init" <<EOF
#!/bin/busybox sh
export PATH=/bin GOMAXPROCS=2
busybox mount -t proc proc /proc
busybox --install -s /bin
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mount -t cgroup2 cgroup /sys/fs/cgroup
echo +memory >/sys/fs/cgroup/cgroup.subtree_control
mkdir /sys/fs/cgroup/box
ip link set lo up
smallbox -test.v -linnet /bin/linnet -cgroup /sys/fs/cgroup/box $*
reboot -f
EOF
chmod +x "$root/init"
mke2fs -q -t ext4 -d "$root" "$work/disk" 2G >/dev/null

# With -icount, the machine's clock counts instructions, so that nothing times out on a busy host.
timeout --foreground 1h qemu-system-x86_64 -m 480 -icount shift=0 -nic none -display none -monitor none -no-reboot -serial stdio \
	-kernel "$cache/vmlinuz" -drive "file=$work/disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme,serial=1,drive=disk \
	-append 'root=/dev/nvme0n1 rootwait rw init=/init console=ttyS0 quiet no_timer_check panic=-1 mitigations=off norandmaps' </dev/null |
	tee "$work/console"
grep -q '^--- PASS: TestHome' "$work/console"
