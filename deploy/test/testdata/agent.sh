#!/bin/bash
# Runs the commands of vm_test.go in the virtual machine. On the second serial port, a request is the line
# "ID SECONDS SCRIPT", and its response is "ID STATUS OUTPUT". The script and the output are in Base64.
export HOME=/root TERM=dumb SYSTEMD_PAGER='' COMPOSE_PROGRESS=quiet DEBIAN_FRONTEND=noninteractive
ln -s "$(grep -lx 2 /sys/block/nvme*/nsid | cut -d/ -f4)" /dev/files # the second disk
exec 3<>/dev/ttyS1
stty raw -echo <&3
echo 'agent is ready' >/dev/console
cat <&3 | while read -r id seconds script; do # from a terminal, read would change its mode
	timeout -k 5 "$seconds" bash -eu -o pipefail -c "$(base64 -d <<<"$script")" </dev/null >/run/agent-output 2>&1 3>&-
	echo "$id $? $(base64 -w 0 /run/agent-output)" >&3
done
