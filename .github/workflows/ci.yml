name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: npm test
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm test

  check:
    name: npm run ${{ matrix.script }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        script: [lint, 'test:live']
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run ${{ matrix.script }}

  integration:
    name: npm run test:integration (${{ matrix.shard }})
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        shard: [1/3, 2/3, 3/3]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: sudo apt-get update && sudo apt-get install -y bzip2 xz-utils zstd
      - run: npm run test:integration
        env:
          SHARD: ${{ matrix.shard }}

  laptop:
    name: npm test and the binary (${{ matrix.os }})
    # Until these jobs have passed once, they must not fail a push or block a release.
    if: github.ref_type != 'tag'
    continue-on-error: true
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          - {os: macos-latest, binary: homelab}
          - {os: windows-latest, binary: homelab.exe}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          cache: npm
      # npm ci also builds.
      - run: npm ci
      - run: npm test
      - run: npm run demo
      - run: node scripts/release/standalone.mjs
      - name: Run the six main commands with the binary
        run: npm run demo
        env:
          STANDALONE: ${{ github.workspace }}/release/${{ matrix.binary }}
      - name: Build the binary for autopilot deploy
        run: node scripts/release/standalone.mjs linux-amd64
      - name: Build the npm package
        run: node scripts/release/pack.mjs release

  smoke:
    name: npm run test:smoke
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    # The system tests use Debian's packages. They need root to start Docker and libvirt, and to create namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm ci
      - run: npm run test:smoke
