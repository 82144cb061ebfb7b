rules:
  - match: connections_open
    without: [pod]
    interval: 10s
    type: gauge
