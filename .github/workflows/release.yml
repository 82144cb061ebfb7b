name: release
# Builds and tests what people install. For a tag, the files go into a draft, which the owner publishes,
# and to the registries that the owner has set: see "Publishing" in RELEASING.md.
on:
  push:
    tags: ["v*"]
  schedule:
    - cron: "47 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          # The archive holds this Node.
          node-version: "^26.15"
          check-latest: true
      - name: The tag is the version, and the changelog has it
        if: github.ref_type == 'tag'
        run: |
          version=$(node -p 'require("./package.json").version')
          test "$GITHUB_REF_NAME" = "v$version"
          grep -E "^## $version - [0-9]{4}-[0-9]{2}-[0-9]{2}$" .github/CHANGELOG.md
      - if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install --yes buildah debian-archive-keyring debootstrap lintian systemd-container
      - if: runner.os == 'Linux'
        run: sudo apt-get install --yes --no-install-recommends docker-registry prometheus
      - name: Install Helm, for the test of publishing
        if: matrix.os == 'ubuntu-24.04'
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/helm" --override-channels --channel conda-forge kubernetes-helm=4.2.0
          echo "KUBERNETES_BINARIES=$RUNNER_TEMP/helm/bin" >> "$GITHUB_ENV"
      - name: The packages name this repository, as npm demands for their provenance
        run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm run release
      - if: runner.os == 'Linux'
        run: sudo --preserve-env=PATH,KUBERNETES_BINARIES sh -c 'git config --global --add safe.directory "*" && PATH=$0 npm test -- release' "$PATH"
      - if: runner.os == 'macOS'
        run: npm test -- release
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.os }}
          path: .cache/release
          include-hidden-files: true
          retention-days: 3
  draft:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: .cache/built
      - name: Gather the files, with the npm packages of one system
        run: |
          mkdir .cache/release
          for folder in .cache/built/*; do (cd "$folder" && sha256sum --check SHA256SUMS); done
          cp .cache/built/*/*.{tar.gz,tar,deb} .cache/built/ubuntu-24.04/*.tgz .cache/release
          cd .cache/release
          sha256sum quorate* > SHA256SUMS
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          changelog="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/.github/CHANGELOG.md"
          gh release view "$GITHUB_REF_NAME" >/dev/null || gh release create "$GITHUB_REF_NAME" --draft --verify-tag \
            --title "Quorate ${GITHUB_REF_NAME#v}" --notes "Read the [changelog]($changelog) before you upgrade."
          gh release upload "$GITHUB_REF_NAME" .cache/release/* --clobber
  publish:
    if: github.ref_type == 'tag' && (vars.NPM_REGISTRY || vars.IMAGE_REPOSITORY || vars.CHART_REGISTRY)
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      # npm trusts this job by its identity, and needs no stored token.
      id-token: write
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: "^26.15"
      - uses: actions/download-artifact@v8
        with:
          path: .cache/built
      # Without its program, only that destination fails below.
      - if: vars.IMAGE_REPOSITORY
        continue-on-error: true
        run: sudo apt-get update && sudo apt-get install --yes buildah
      - if: vars.CHART_REGISTRY
        continue-on-error: true
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/helm" --override-channels --channel conda-forge kubernetes-helm=4.2.0
          echo "$RUNNER_TEMP/helm/bin" >> "$GITHUB_PATH"
      - run: node .scripts/release/publish.ts .cache/built/ubuntu-24.04/*.tgz .cache/built/*/*.image.tar
        env:
          NPM_REGISTRY: ${{ vars.NPM_REGISTRY }}
          IMAGE_REPOSITORY: ${{ vars.IMAGE_REPOSITORY }}
          IMAGE_USER: ${{ secrets.IMAGE_USER }}
          IMAGE_PASSWORD: ${{ secrets.IMAGE_PASSWORD }}
          CHART_REGISTRY: ${{ vars.CHART_REGISTRY }}
          CHART_USER: ${{ secrets.CHART_USER }}
          CHART_PASSWORD: ${{ secrets.CHART_PASSWORD }}
