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
  ci:
    runs-on: ubuntu-24.04
    # The tests need Debian 12's packages, an IPv6 loopback address, and root to create namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init --sysctl net.ipv6.conf.all.disable_ipv6=0
    # .ci/run takes up to 50 minutes on two cores.
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/prepare-container
      - run: .ci/run

  quick:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15]
        # Every 26.x must work, so test the first and the latest.
        node: ["26.0", "26"]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: "${{ matrix.node }}", cache: npm }
      - run: npm test
      - run: npm test -- --project=isolated
      # These folders have the slow tests that depend most on the version of Node.
      - run: npm test -- --project=slow test/unit/{lib,net,etcd-api,discovery-api,cli/commands/serve,node/member}
