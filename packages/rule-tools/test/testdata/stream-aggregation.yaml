# Stream aggregation of vmagent.
- name: requests
  match: 'http_requests_total{env=~"prod|staging"}'
  interval: 30s
  without: [pod]
  outputs: [total]
- name: sessions
  match: [sessions_open, sessions_idle]
  interval: 1m
  by: [service]
  outputs: [sum_samples, unique_samples]
