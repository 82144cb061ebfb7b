#!/bin/bash
# Prepares new namespaces for a node, as their first process, and runs a command in them.
# Arguments: the folder for logs, the node's address, and the command. Only that folder outlasts them.
set -euo pipefail
if [ $$ != 1 ]; then
  echo "Cannot mount over the host's folders: run npm run scenario -- kubelet" >&2
  exit 2
fi
logs=$1 address=$2
shift 2

for folder in /run /var/lib; do mount -t tmpfs -o mode=755 tmpfs $folder; done
mount --bind "$logs" /var/log
mkdir -p /run/node/{bin,etc,work}
mount -t overlay -o lowerdir=/etc,upperdir=/run/node/etc,workdir=/run/node/work overlay /etc
# A resolv.conf that is a link would lead out of the overlay.
rm -f /etc/resolv.conf
printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' "$address" >/etc/resolv.conf

# The kubelet insists on these settings of the kernel, so it is shown files that have them.
for folder in /proc/sys/{kernel,vm,fs} /sys/module; do mount --bind "$folder" "$folder"; done
for folder in /proc/sys/{kernel,vm,fs} /sys/module $(findmnt -Rnlo TARGET /sys/fs/cgroup); do
  mount -o remount,bind,ro "$folder"
done
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=$(mktemp -p /run/node)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --make-rshared /

hostname node
ip link set lo up
ip link add name uplink up type bridge
ip address add "$address/24" dev uplink
ip route add default dev uplink
echo 1 >/proc/sys/net/ipv4/ip_forward
# Not every kernel has nftables.
for name in ip{,6}tables{,-save,-restore}; do ln -s /usr/sbin/xtables-legacy-multi "/run/node/bin/$name"; done
# Without control groups, runc has to be told not to need them.
printf '#!/bin/sh\nexec /usr/sbin/runc --rootless=true "$@"\n' >/run/node/bin/runc
chmod +x /run/node/bin/runc

# The shell stays, because the first process has to reap orphans.
HOME=/run/node PATH=/run/node/bin:$PATH "$@"
