name: nightly
# What takes hours or measures time: faults on real processes, planted bugs, fresh seeds, long fuzzing.
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        command:
          - npm test -- nightly
          - env QUORATE_CASES=all .ci/run
          - npm run scenario -- bad-day
          - npm run scenario -- bad-day --scenario far-apart
          - npm run scenario -- bad-day --scenario lasting
          - npm run scenario -- bad-day --scenario overload
          - npm run scenario -- bad-day --scenario disasters
          - npm run scenario -- bad-day --scenario patroni
          - npm run scenario -- bad-day --scenario metrics
          - npm run scenario -- bad-day --scenario one-url
          - npm run scenario -- bad-day --scenario two-urls
          - npm run scenario -- bad-day --scenario fresh
          - npm run scenario -- ordinary-days --days 30 --jobs 2
          - npm run scenario -- metric-days --days 300
          - env PROMETHEUS3_BINARY=/tmp/prometheus3 npm run scenario -- bad-day --scenario metrics
          - env PROMETHEUS3_BINARY=/tmp/prometheus3 npm run scenario -- bad-day --scenario routers
          - env PROMETHEUS3_BINARY=/tmp/prometheus3 npm test -- interop interop/alerts
          - .scripts/lint-others.sh --vet
          - npm run scenario -- soak
          - npm run sim -- mutants
          - npm run sim -- --seconds 7200
          - npm run sim -- --focus routers --seconds 3600
          - npm run sim -- --focus disasters --seconds 3600
          - npm run sim -- --focus overload --seconds 1800
          - npm run sim -- --focus discovery --seconds 1800
          - npm run sim -- --focus apps --seconds 600
          # This seed has 32 shard sets.
          - npm run sim -- --focus routers --seed 4
          - env QUORATE_FUZZ_SECONDS=60 npm test -- fuzz
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade test and the bad day build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: "^26.15"
      - uses: actions/setup-go@v7
        if: contains(matrix.command, 'bad-day') || contains(matrix.command, 'ordinary-days') || contains(matrix.command, '--vet') || matrix.command == 'npm test -- nightly'
        with:
          go-version-file: test/scenarios/bad-day/go/go.mod
          cache-dependency-path: test/scenarios/bad-day/go/go.sum
      - run: sudo apt-get update && sudo apt-get install --yes strace iproute2 prometheus faketime victoria-metrics haproxy
      - name: Build vmagent, which judges the import of its rules, and a VictoriaMetrics that counts queries
        if: matrix.command == 'npm test -- nightly'
        env:
          GOTOOLCHAIN: go1.27.5
        run: |
          cd "$RUNNER_TEMP"
          cd "$(go mod download -json github.com/VictoriaMetrics/VictoriaMetrics@v1.154.1 | jq -r .Dir)"
          go build -mod=readonly -o "$RUNNER_TEMP/vmagent" ./app/vmagent
          go build -mod=readonly -o "$RUNNER_TEMP/victoria-metrics" ./app/victoria-metrics
          echo "VMAGENT_BINARY=$RUNNER_TEMP/vmagent" >> "$GITHUB_ENV"
          echo "VICTORIA_METRICS_BINARY=$RUNNER_TEMP/victoria-metrics" >> "$GITHUB_ENV"
      - name: Build OpenTelemetry's collector, which is tested as a sender
        if: matrix.command == 'npm test -- nightly'
        env:
          GOTOOLCHAIN: go1.27.5
        run: |
          go -C test/nightly/collector build -o "$RUNNER_TEMP/otelcol" .
          echo "OTELCOL_BINARY=$RUNNER_TEMP/otelcol" >> "$GITHUB_ENV"
      - name: Build Prometheus 3, which judges alerts and suggested rules
        if: contains(matrix.command, 'PROMETHEUS3_BINARY') || matrix.command == 'npm test -- nightly'
        env:
          CGO_ENABLED: "0"
          GOFLAGS: -mod=mod
          GOTOOLCHAIN: go1.27.5
          GOWORK: "off"
        run: |
          cd "$RUNNER_TEMP"
          cp -r --no-preserve=mode "$(go mod download -json github.com/prometheus/prometheus@v0.316.0 | jq -r .Dir)" prometheus
          cd prometheus
          go build -tags remove_all_sd -o /tmp/prometheus3 ./cmd/prometheus
          echo "PROMETHEUS3_BINARY=/tmp/prometheus3" >> "$GITHUB_ENV"
      - name: Install Helm and the API server, which judge the chart, and Traefik
        if: matrix.command == 'npm test -- nightly'
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/kubernetes" --override-channels --channel conda-forge \
            kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 traefik=3.7.1
          echo "KUBERNETES_BINARIES=$RUNNER_TEMP/kubernetes/bin" >> "$GITHUB_ENV"
          echo "TRAEFIK_BINARY=$RUNNER_TEMP/kubernetes/bin/traefik" >> "$GITHUB_ENV"
      - name: Fetch the public dashboards and pages on which suggest is measured
        # They belong to others. The variable names a .tar.gz with the folders that public-dashboards.test.ts lists.
        if: matrix.command == 'npm test -- nightly'
        env:
          ARCHIVE_URL: ${{ vars.PUBLIC_METRICS_URL }}
        run: |
          if [ -z "$ARCHIVE_URL" ]; then
            echo "::warning::public-dashboards.test.ts is skipped: the repository has no variable PUBLIC_METRICS_URL"
            exit
          fi
          mkdir "$RUNNER_TEMP/public"
          curl --fail --silent --show-error --location --output "$RUNNER_TEMP/public.tar.gz" "$ARCHIVE_URL"
          tar --extract --file "$RUNNER_TEMP/public.tar.gz" --directory "$RUNNER_TEMP/public"
          echo "PUBLIC_METRICS=$RUNNER_TEMP/public" >> "$GITHUB_ENV"
      - name: Fetch the dashboards and rules of monitoring-mixins and awesome-prometheus-alerts
        if: matrix.command == 'npm test -- nightly'
        run: |
          git clone --depth 1 https://github.com/monitoring-mixins/website "$RUNNER_TEMP/mixins"
          echo "PUBLIC_MIXINS=$RUNNER_TEMP/mixins/assets" >> "$GITHUB_ENV"
          git clone --depth 1 https://github.com/samber/awesome-prometheus-alerts "$RUNNER_TEMP/alerts"
          echo "PUBLIC_ALERTS=$RUNNER_TEMP/alerts/dist/rules" >> "$GITHUB_ENV"
      - name: Install Consul, whose lock command is a witness
        if: contains(matrix.command, 'bad-day')
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/consul" --override-channels --channel conda-forge consul=1.7.3
          echo "CONSUL_BINARY=$RUNNER_TEMP/consul/bin/consul" >> "$GITHUB_ENV"
      - run: sudo --preserve-env=PATH,PROMETHEUS3_BINARY,VMAGENT_BINARY,VICTORIA_METRICS_BINARY,OTELCOL_BINARY,KUBERNETES_BINARIES,TRAEFIK_BINARY,CONSUL_BINARY,PUBLIC_METRICS,PUBLIC_MIXINS,PUBLIC_ALERTS ${{ matrix.command }}
      - name: Keep the timeline and the logs of a bad day
        if: failure() && (contains(matrix.command, 'bad-day') || contains(matrix.command, 'ordinary-days'))
        uses: actions/upload-artifact@v7
        with:
          name: bad-day-${{ strategy.job-index }}
          path: .cache/bad-day/seed-*
          include-hidden-files: true
  kubelet:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # The node needs Debian's containerd, in place of the runner's own.
      image: node:26-bookworm
      options: --privileged
      volumes:
        - /usr/share/miniconda:/usr/share/miniconda
    env:
      KUBERNETES_BINARIES: /opt/kubernetes/bin
      # With these, buildah works in a container.
      BUILDAH_ISOLATION: chroot
      STORAGE_DRIVER: vfs
    steps:
      - uses: actions/checkout@v7
        with:
          # The test begins with the last release.
          fetch-depth: 0
      - run: git config --global --add safe.directory "*"
      - run: apt-get update && apt-get install --yes buildah conntrack containerd containernetworking-plugins iproute2 iptables runc
      - run: |
          /usr/share/miniconda/bin/conda create --yes --prefix /opt/kubernetes --override-channels --channel conda-forge \
            kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 coredns=1.8.4 rclone=1.73.3 seaweedfs=4.18
      - run: npm run scenario -- kubelet
      - name: Keep the logs of the node and of all pods
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: kubelet
          path: .cache/kubelet/*.log
          include-hidden-files: true
