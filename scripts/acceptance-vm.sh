#!/usr/bin/env bash
# Tests the image and the package of the last commit with Docker Engine, Compose and systemd, in a Debian 13
# virtual machine that has no network. As root on amd64, with the packages e2fsprogs, mmdebstrap and qemu-system-x86:
#   scripts/acceptance-vm.sh [-run TestVMCompose]    # arguments are passed to "go test"
#   scripts/acceptance-vm.sh --hold                  # keep the machine running, and print how to run tests in it
# NEW and RELEASE_0_4 are directories of releases that are built already; ROOTS caches the machine's disk.
set -euo pipefail
cd "$(dirname "$0")/.."
for p in mke2fs mmdebstrap qemu-system-x86_64; do
	command -v $p >/dev/null || { echo "$0 needs $p: see its first lines" >&2; exit 1; }
done

work=$(mktemp -d)
qemu=
trap '[ -z "$qemu" ] || kill "$qemu" || true; rm -rf "$work"' EXIT
ROOTS=${ROOTS:-$PWD/bin/roots}
mkdir -p "$ROOTS"
[ -n "${NEW:-}" ] || scripts/dist.sh -o "${NEW:=$work/new}" linux/amd64 >/dev/null
# Upgrades start from the last release whose image and unit passed --data.
[ -e "${RELEASE_0_4:=$ROOTS/0.4.0}/SHA256SUMS" ] || scripts/dist.sh -o "$RELEASE_0_4" -r 8cd28430 linux/amd64 >/dev/null

if [ ! -e "$ROOTS/vm.tar" ]; then
	mmdebstrap -q --variant=apt --dpkgopt=force-unsafe-io --include=systemd,systemd-sysv,dbus,adduser,linux-image-cloud-amd64,tiny-initramfs \
		--include=mosquitto,mosquitto-clients,curl,busybox-static,docker.io,docker-cli,docker-compose trixie "$work/vm.tar"
	mv "$work/vm.tar" "$ROOTS"
fi
root=$work/root units=$work/root/etc/systemd/system
mkdir "$root"
tar -C "$root" --numeric-owner -xf "$ROOTS/vm.tar"
install deploy/test/testdata/agent.sh "$root/agent"
printf '[Service]\nExecStart=/agent\n' >"$units/agent.service"
ln -s ../agent.service "$units/multi-user.target.wants/"
# These are not needed, and are slow under emulation.
for unit in ldconfig.service systemd-{logind,firstboot}.service mosquitto.service getty.target timers.target; do ln -sf /dev/null "$units/$unit"; done
rm "$root"/usr/lib/systemd/system-generators/* "$units"/multi-user.target.wants/{docker,containerd}.service
echo '127.0.0.1 localhost' >"$root/etc/hosts"
echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
echo vm >"$root/etc/hostname"
uuid=$(cat /proc/sys/kernel/random/uuid) # the kernel names the two disks in any order
mke2fs -q -t ext4 -U "$uuid" -d "$root" "$work/disk" 8G >/dev/null

# The tests write the release files to the second disk. With norandmaps, QEMU translates each program only once.
# With -icount, the machine's clock counts instructions, so that cluster nodes do not time out on a busy host.
truncate -s 1G "$work/files"
qemu-system-x86_64 -m 3072 -icount shift=1 -nic none -display none -monitor none -no-reboot \
	-serial "file:$work/console" -serial "unix:$work/agent,server=on,wait=off" \
	-kernel "$root"/boot/vmlinuz-* -initrd "$root"/boot/initrd.img-* -device nvme,serial=1 \
	-drive "file=$work/disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme-ns,drive=disk \
	-drive "file=$work/files,format=raw,if=none,id=files" -device nvme-ns,drive=files \
	-append "root=UUID=$uuid rw console=ttyS0 quiet no_timer_check panic=-1 mitigations=off norandmaps nvme_core.multipath=0 systemd.default_timeout_start_sec=900" &
qemu=$!
deadline=$((SECONDS + 900))
until grep -qs 'agent is ready' "$work/console"; do
	if ! kill -0 $qemu || [ $SECONDS -gt $deadline ]; then
		tail -n 60 "$work/console" >&2
		echo "$0: the virtual machine did not start" >&2
		exit 1
	fi
	sleep 1
done

test=(env "LINNET_TEST_VM=$work" "NEW=$(realpath "$NEW")" "OLD=$(realpath "$RELEASE_0_4")"
	go test -C deploy/test -tags acceptance -vet=off -count 1 -timeout 120m -v -run '^TestVM')
if [ "${1:-}" = --hold ]; then
	echo "${test[*]}"
	wait $qemu
else
	"${test[@]}" "$@" .
fi
