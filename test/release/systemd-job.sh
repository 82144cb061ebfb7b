#!/bin/bash
# Runs as root on a host that has just booted: the package and `init`'s script under a real systemd.
exec >/job.log 2>&1
set -euxo pipefail
cd /root
export QUORATECTL_PROFILE='' QUORATECTL_COMMAND_TIMEOUT=1m

# Arguments: the host's roles, and its member's settings.
install_host() {
  cat >cluster.yaml <<END
receiver: http://127.0.0.1:9090/api/v1/write
hosts: { one: { address: 127.0.0.1, roles: [$1] } }
settings: { agent: { dns-address: "127.0.0.1:53" }, member: { backup-dir: /home/backups, ${2-} } }
END
  quoratectl init cluster.yaml && cluster/hosts/one/install
}

dpkg --install /new.deb
install_host member,agent,aggregator,router
quoratectl init cluster.yaml --users
QUORATECTL_PROFILE=cluster/admin/profile.yaml
systemctl start quorate quorate-agent quorate-aggregator quorate-router
quoratectl put greeting hello

: The agent may listen on port 53, and the member may write its backups.
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
timeout 90 sh -c 'until getent hosts one.node.consul && ls /home/backups/*.db; do sleep 1; done'

: A setting that fails only at the start is rolled back.
if install_host member,agent,aggregator,router 'cert-file: /missing.crt' 2>errors; then exit 1; fi
grep missing.crt errors
systemctl is-active quorate
quoratectl get greeting | grep hello

: A role that leaves the list is stopped, and loses its keys.
install_host member,agent,aggregator
if systemctl is-active quorate-router || systemctl is-enabled quorate-router; then exit 1; fi
test ! -e /etc/quorate/router

: A purge stops all programs, and leaves no link behind.
dpkg --purge quorate
if systemctl is-active quorate quorate-agent quorate-aggregator; then exit 1; fi
test -z "$(find /etc/systemd/system -type l -name 'quorate*')"
echo passed
