# The Prometheus that scrapes. It also runs the alerts about Quorate, which must work without aggregators.
global:
  scrape_interval: 15s

rule_files: [alerts.yaml]

# There is no load balancer here, so each replica gets all samples. They count once.
remote_write:
  - url: http://a1:7206/api/v1/write
  - url: http://a2:7206/api/v1/write

scrape_configs:
  # The members themselves: a list by hand, so that one that is down shows as down.
  - job_name: quorate
    static_configs:
      - targets: [one:2379, two:2379, three:2379]

  # The exporter: what it knows of the cluster as a whole.
  - job_name: quorate-exporter
    static_configs:
      - targets: [exporter:9379]

  - job_name: quorate-aggregator
    static_configs:
      - targets: [a1:7206, a2:7206]

  # Routers, if senders write to those.
  - job_name: quorate-router
    static_configs:
      - targets: []

  # Where agents check tokens, as after quoratectl init, the next two jobs and the entry of
  # http_sd_configs below each need: authorization: { credentials_file: agent-token }
  - job_name: quorate-agent
    static_configs:
      - targets: [agent:8500]

  # The health and metadata of each instance. Every agent has all of them, so list one or two.
  - job_name: quorate-instances
    metrics_path: /metrics/instances
    honor_labels: true
    static_configs:
      - targets: [agent:8500]
    relabel_configs:
      - source_labels: [__address__]
        target_label: agent
    # The job below names instances by their id. Without these lines, instance is the address.
    metric_relabel_configs:
      - source_labels: [id]
        target_label: instance

  # The instances with the tag metrics, with an agent or in the store. Critical ones stay, so that a dead one shows as down.
  - job_name: registered
    http_sd_configs:
      - url: http://agent:8500/sd?tag=metrics&health=any
        refresh_interval: 15s
    relabel_configs:
      - source_labels: [__meta_quorate_service]
        target_label: service
      - source_labels: [__meta_quorate_instance]
        target_label: instance
      # An id is unique only on its node.
      - source_labels: [__meta_quorate_node]
        target_label: node
      - source_labels: [__meta_quorate_metadata_metrics_path]
        regex: (.+)
        target_label: __metrics_path__
      - source_labels: [__address__, __meta_quorate_metadata_metrics_port]
        regex: (.+?)(?::\d+)?;(\d+)
        replacement: $1:$2
        target_label: __address__
