#!/bin/bash
# Lints the shell scripts and the Go programs. With --vet it also runs go vet, which compiles for minutes.
set -euo pipefail
cd "$(dirname "$0")/.."
bash .scripts/install-interop.sh

{
  git ls-files '*.sh'
  git grep --files-with-matches --extended-regexp '^#!.*/(env )?(ba)?sh$'
} | sort --unique | xargs shellcheck
# The script that quoratectl init writes for each host.
node --print 'require("./packages/ctl/src/init/install-script.ts").installScript' | shellcheck -

unformatted=$(git ls-files '*.go' | xargs gofmt -d)
if [ -n "$unformatted" ]; then
  echo "$unformatted"
  exit 1
fi
if [ "${1:-}" = --vet ]; then
  git ls-files '*/go.mod' | while read -r module; do go -C "$(dirname "$module")" vet ./...; done
fi
