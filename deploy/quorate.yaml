# Configuration of one member; installed as /etc/quorate/quorate.yaml. The names are those of the
# flags. With a configuration file the server looks at no other flag or variable.
# It has neither TLS nor users: "quoratectl init" makes settings that have both.
name: one
data-dir: /var/lib/quorate
listen-client-urls: http://10.0.0.1:2379,http://127.0.0.1:2379
advertise-client-urls: http://10.0.0.1:2379
listen-peer-urls: http://10.0.0.1:2380
initial-advertise-peer-urls: http://10.0.0.1:2380
initial-cluster: one=http://10.0.0.1:2380,two=http://10.0.0.2:2380,three=http://10.0.0.3:2380
initial-cluster-token: production
initial-cluster-state: new
quota-backend-bytes: 2147483648
auto-compaction-mode: periodic
auto-compaction-retention: "1"
enable-lease-checkpoint: true
backup-dir: /var/lib/quorate-backups
log-level: info
