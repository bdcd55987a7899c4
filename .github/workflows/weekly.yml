name: Weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
      - run: npm audit --omit=dev

  all:
    runs-on: ubuntu-24.04
    container: { image: "node:26-bookworm", options: --privileged --init }
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - run: git config --global --add safe.directory '*'
      - run: bash .ci/install
      - run: npm ci
      - run: npm run test:all

  # Fixed seeds keep the other workflows steady, but only new ones find anything. Each job prints the seed that replays it.
  new-seeds:
    strategy:
      fail-fast: false
      matrix:
        command:
          # Without --of, this runs every simulator in turn, each for that long.
          - npm run sim -- --minutes 10
          - node scripts/fuzz.ts --minutes 30
          - npm test
          - npm run test:stress
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v5
        with: { node-version-file: .nvmrc, cache: npm }
      - run: npm ci
      # The simulators and fuzzers draw their own seeds, and the tests read this one.
      - run: echo "TEST_SEED=$((SRANDOM % 1000000000))" | tee -a "$GITHUB_ENV"
      - run: ${{ matrix.command }}

  soak:
    strategy:
      fail-fast: false
      matrix:
        flags:
          - --api v2
          - --api v3
          - --of registry
          - --of replacement
          - --of upkeep --only 'etcd 3.5'
          - --of upkeep --only quorate
    runs-on: ubuntu-24.04
    container: { image: "node:26-bookworm", options: --privileged --init }
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - run: git config --global --add safe.directory '*'
      # SeaweedFS comes from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none, micromamba-binary-path: /usr/local/bin/micromamba }
      - run: bash .ci/install
      - run: npm ci
      # Each week tries other seeds.
      - run: npm run soak -- ${{ matrix.flags }} --minutes 30 --seed "${GITHUB_RUN_NUMBER}000"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: soak-${{ strategy.job-index }}
          path: .cache/soak
          include-hidden-files: true

  newest-etcd:
    strategy:
      fail-fast: false
      matrix:
        script:
          - test:interop
          - test:system
          - soak -- --of upkeep --only 'etcd 3.7' --minutes 30
    runs-on: ubuntu-24.04
    container: { image: "node:26-bookworm", options: --privileged --init }
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - run: git config --global --add safe.directory '*'
      - if: startsWith(matrix.script, 'soak')
        uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none, micromamba-binary-path: /usr/local/bin/micromamba }
      - run: bash .ci/install
      - name: Download the newest etcd 3.6 and 3.7
        working-directory: /opt
        run: |
          etcd=https://github.com/etcd-io/etcd
          for minor in 6 7; do
            tag=$(git ls-remote --tags --refs "$etcd" | grep -oP "refs/tags/\Kv3\.$minor\.\d+$" | sort -V | tail -n 1)
            name=etcd-$tag-linux-amd64
            curl -fsSLO "$etcd/releases/download/$tag/$name.tar.gz"
            curl -fsSL "$etcd/releases/download/$tag/SHA256SUMS" | sha256sum --check --ignore-missing
            tar -xzf "$name.tar.gz" --no-same-owner
            echo "ETCD_3$minor=$PWD/$name/etcd" >> "$GITHUB_ENV"
          done
      - run: npm ci
      - run: npm run ${{ matrix.script }}
