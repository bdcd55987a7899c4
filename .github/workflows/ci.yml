name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version-file: .nvmrc, cache: npm }
      - run: npm ci
      - run: npm run check

  quick:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04]
        # 22.21 is the oldest version in "engines". Under 18, `npm test` fetches a newer Node.
        node: ["18", "22.21", "24", "26"]
        include:
          - { os: macos-15, node: "26" }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: "${{ matrix.node }}", cache: npm }
      - run: npm test
      # These tests of the stress tier depend most on the version of Node.
      - run: npm test -- test/unit/{lib,wire,commands/serve,node/member}

  stress:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version-file: .nvmrc, cache: npm }
      - run: npm ci
      - run: npm run test:stress

  programs:
    name: ${{ matrix.tier }}
    strategy:
      fail-fast: false
      matrix:
        tier: [interop, smoke]
    runs-on: ubuntu-24.04
    # These tests need Debian 12's packages, and root to create namespaces.
    container: { image: "node:26-bookworm", options: --privileged --init }
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory '*'
      # SeaweedFS and etcd 3.1 come from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with: { init-shell: none, micromamba-binary-path: /usr/local/bin/micromamba }
      - run: bash .ci/install --ci
      - run: npm ci
      - run: npm run test:${{ matrix.tier }}
        env: { TEST_REQUIRE_PROGRAMS: "true" }
