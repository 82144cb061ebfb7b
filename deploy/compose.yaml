# Three members, an agent, the exporter, two aggregators, a Prometheus that scrapes and one that stores:
# docker compose -f deploy/compose.yaml up --build
name: quorate

x-service:
  &service # With on-failure, a container would stay down after a reboot, since it ends cleanly with the host.
  restart: unless-stopped
  # Docker's default keeps every line for ever.
  logging:
    driver: json-file
    options: { max-size: 20m, max-file: "5" }

x-member: &member
  <<: *service
  image: quorate
  # Built once, by the first member.
  pull_policy: never
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  stop_grace_period: 30s
  ulimits:
    nofile: 65536

services:
  one:
    <<: *member
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    pull_policy: build
    hostname: one
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["one:/var/lib/quorate", "one-backups:/var/backups/quorate"]
    command:
      - --name=one
      - --data-dir=/var/lib/quorate
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://one:2379
      - --listen-peer-urls=http://0.0.0.0:2380
      - --initial-advertise-peer-urls=http://one:2380
      - --initial-cluster=one=http://one:2380,two=http://two:2380,three=http://three:2380
      - --initial-cluster-token=compose
      - --initial-cluster-state=new
      - --backup-dir=/var/backups/quorate
  two:
    <<: *member
    hostname: two
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["two:/var/lib/quorate", "two-backups:/var/backups/quorate"]
    command:
      - --name=two
      - --data-dir=/var/lib/quorate
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://two:2379
      - --listen-peer-urls=http://0.0.0.0:2380
      - --initial-advertise-peer-urls=http://two:2380
      - --initial-cluster=one=http://one:2380,two=http://two:2380,three=http://three:2380
      - --initial-cluster-token=compose
      - --initial-cluster-state=new
      - --backup-dir=/var/backups/quorate
  three:
    <<: *member
    hostname: three
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["three:/var/lib/quorate", "three-backups:/var/backups/quorate"]
    command:
      - --name=three
      - --data-dir=/var/lib/quorate
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://three:2379
      - --listen-peer-urls=http://0.0.0.0:2380
      - --initial-advertise-peer-urls=http://three:2380
      - --initial-cluster=one=http://one:2380,two=http://two:2380,three=http://three:2380
      - --initial-cluster-token=compose
      - --initial-cluster-state=new
      - --backup-dir=/var/backups/quorate
  agent:
    <<: *member
    hostname: agent
    entrypoint: [quorate-agent]
    ports: ["127.0.0.1:8500:8500", "127.0.0.1:8600:8600", "127.0.0.1:8600:8600/udp"]
    command:
      - --endpoints=one:2379,two:2379,three:2379
      - --http-address=0.0.0.0:8500
      - --dns-address=0.0.0.0:8600
    healthcheck:
      test: [CMD, node, /opt/quorate/deploy/healthcheck.mjs, "http://127.0.0.1:8500/readyz"]
  exporter:
    <<: *member
    hostname: exporter
    entrypoint: [quorate-exporter]
    command:
      - --endpoints=one:2379,two:2379,three:2379
      - --listen-address=0.0.0.0:9379
    healthcheck:
      test: [CMD, node, /opt/quorate/deploy/healthcheck.mjs, "http://127.0.0.1:9379/readyz"]
  a1:
    <<: *member
    hostname: a1
    entrypoint: [quorate-aggregator]
    ports: ["127.0.0.1:7206:7206"]
    volumes: ["a1:/var/lib/quorate"]
    command:
      - --id=a1
      - --endpoints=one:2379,two:2379,three:2379
      - --listen-url=http://0.0.0.0:7206
      - --advertise-url=http://a1:7206
      - --remote-write-url=http://storage:9090/api/v1/write
      - --data-dir=/var/lib/quorate
    healthcheck:
      test: [CMD, node, /opt/quorate/deploy/healthcheck.mjs, "http://127.0.0.1:7206/ready"]
  a2:
    <<: *member
    hostname: a2
    entrypoint: [quorate-aggregator]
    ports: ["127.0.0.1:7207:7206"]
    volumes: ["a2:/var/lib/quorate"]
    command:
      - --id=a2
      - --endpoints=one:2379,two:2379,three:2379
      - --listen-url=http://0.0.0.0:7206
      - --advertise-url=http://a2:7206
      - --remote-write-url=http://storage:9090/api/v1/write
      - --data-dir=/var/lib/quorate
    healthcheck:
      test: [CMD, node, /opt/quorate/deploy/healthcheck.mjs, "http://127.0.0.1:7206/ready"]
  # Scrapes, writes to both aggregators, and runs the alerts about Quorate itself.
  prometheus:
    <<: *service
    image: prom/prometheus:v2.53.2
    depends_on: [one, two, three, agent, exporter]
    ports: ["127.0.0.1:9090:9090"]
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
    volumes:
      - ./prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ./alerts.yaml:/etc/prometheus/alerts.yaml:ro
      - prometheus:/prometheus
  # Receives from the aggregators. Your dashboards and alerts read this one.
  storage:
    <<: *service
    image: prom/prometheus:v2.53.2
    ports: ["127.0.0.1:9091:9090"]
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --web.enable-remote-write-receiver
    volumes:
      - ./storage.yaml:/etc/prometheus/prometheus.yml:ro
      - storage:/prometheus

volumes:
  one:
  two:
  three:
  one-backups:
  two-backups:
  three-backups:
  a1:
  a2:
  prometheus:
  storage:
