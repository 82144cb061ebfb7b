# shellcheck shell=bash
# Runs a receiver and an aggregator until Ctrl-C, or until one of them ends. See first-saving.md.
set -eu
usage="expected a file of rules and the URL to listen on, such as rules.yaml http://spare:7206"
rules=${1:?$usage} url=${2:?$usage}
pids=""
trap 'for pid in $pids; do kill "$pid" 2>/dev/null && wait "$pid" || true; done' EXIT

prometheus --config.file /dev/null --storage.tsdb.path receiver --web.listen-address 127.0.0.1:9091 \
  --web.enable-remote-write-receiver --enable-feature native-histograms &
pids="$! $pids"
quorate-aggregator --rules-file "$rules" --listen-url "$url" \
  --remote-write-url http://127.0.0.1:9091/api/v1/write &
pids="$! $pids"

# The bash of macOS has no "wait -n".
while sleep 1; do
  for pid in $pids; do kill -0 "$pid" 2>/dev/null; done
done
