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

  tests:
    strategy:
      fail-fast: false
      matrix:
        command:
          # Every story with every program would take too long for one job.
          - TEST_MATRIX=true npm run test:all -- --shard=1/4
          - TEST_MATRIX=true npm run test:all -- --shard=2/4
          - TEST_MATRIX=true npm run test:all -- --shard=3/4
          - TEST_MATRIX=true npm run test:all -- --shard=4/4
          - npm run test:release
          - npm run attacks
    runs-on: ubuntu-24.04
    container:
      image: node:26-bookworm
      options: --privileged --init --sysctl net.ipv6.conf.all.disable_ipv6=0
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/prepare-container
      - run: bash .ci/install
      - run: npm ci
      - run: ${{ matrix.command }}
        env: { TEST_REQUIRE_PROGRAMS: "true" }

  other-machines:
    strategy:
      fail-fast: false
      matrix:
        machine: [container, laptop, server]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version-file: .nvmrc, cache: npm }
      - run: npm ci
      - run: sudo env "PATH=$PATH" scripts/other-machines.sh ${{ matrix.machine }}

  # Fixed seeds keep the other workflows steady, but only new ones find anything. Each job prints the seed that replays it.
  new-seeds:
    strategy:
      fail-fast: false
      matrix:
        command:
          # Without --of, this runs every simulator in turn, each for that long.
          - npm run sim -- --minutes 10
          - node scripts/fuzz.ts --minutes 30
          - npm test -- test/unit/ test/sim/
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
          - --of upkeep --only 'etcd 3.7'
          - --of upkeep --only quorate
    runs-on: ubuntu-24.04
    container: { image: "node:26-bookworm", options: --privileged --init }
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/prepare-container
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
