# The Prometheus that receives from the aggregators. It scrapes nothing. Point dashboards at it, and
# list your own alerts and recording rules under rule_files.
global:
  # Results arrive after their window has ended. `quoratectl rules suggest` names this offset.
  rule_query_offset: 35s
