# A workflow for GitHub Actions that keeps a file of rules up to date. Copy it to .github/workflows
# in the repository that has your rules and dashboards. It applies nothing: it opens a pull request.
# For that, the repository's settings must allow Actions to create pull requests.
name: Suggest metric rules

on:
  schedule:
    - cron: "17 9 * * 1" # Choose a time with ordinary traffic.
  workflow_dispatch:

concurrency: suggest-metric-rules

permissions:
  contents: write
  pull-requests: write

jobs:
  suggest:
    # The runner must reach the Prometheus that scrapes, and have quoratectl and gh on its path.
    runs-on: self-hosted
    env:
      # For pasted drops, name their file here, and add --relabel to the flags.
      FILE: rules.yaml
      FLAGS: >-
        --prometheus http://prometheus:9090
        --receiver https://storage.example/prometheus
        --receiver-token-file receiver-token
        --expressions dashboards
      # Each run overwrites this branch.
      BRANCH: suggested-metric-rules
    steps:
      - uses: actions/checkout@v7

      - name: Write the next version of the file
        env:
          RECEIVER_TOKEN: ${{ secrets.RECEIVER_TOKEN }}
        run: |
          trap 'rm -f receiver-token' EXIT
          (umask 077 && printf '%s' "$RECEIVER_TOKEN" > receiver-token)
          code=0
          quoratectl rules suggest -f "$FILE" --exit-code $FLAGS \
            > "$RUNNER_TEMP/next" 2> "$RUNNER_TEMP/reasons" || code=$?
          cat "$RUNNER_TEMP/reasons"
          # Code 1 says that there is something to do. Any other failure leaves the file alone.
          if [ "$code" -gt 1 ] || [ ! -s "$RUNNER_TEMP/next" ]; then exit 1; fi
          cp "$RUNNER_TEMP/next" "$FILE"
          # Without a difference, it is a rule of yours that needs mending.
          if git diff --quiet -- "$FILE"; then exit "$code"; fi

      - name: Leave the difference for review
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          open=$(gh pr list --head "$BRANCH" --json number --jq '.[].number')
          if git diff --quiet -- "$FILE"; then
            if [ -n "$open" ]; then gh pr close "$open" --comment "No longer suggested."; fi
            exit 0
          fi
          git -c user.name=quoratectl -c user.email=quoratectl@example.invalid \
            commit --message "Update the metric rules" -- "$FILE"
          git push --force origin "HEAD:refs/heads/$BRANCH"
          # GitHub limits the length of a description.
          head -n 200 "$RUNNER_TEMP/reasons" | cut -c 1-300 | sed 's/^/- /' > "$RUNNER_TEMP/body"
          if [ -n "$open" ]; then
            gh pr edit "$open" --body-file "$RUNNER_TEMP/body"
          else
            gh pr create --head "$BRANCH" --title "Update the metric rules" --body-file "$RUNNER_TEMP/body"
          fi
