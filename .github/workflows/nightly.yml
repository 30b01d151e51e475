name: Nightly

on:
  schedule:
    - cron: '23 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Lint has a faster type checker of its own, but editors use this one.
  types:
    name: tsc
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm ci --ignore-scripts
      - run: npx tsc --noEmit

  long:
    name: Long tests (${{ matrix.part }})
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        part: [slow, system, standalone, wine, conformance, soak, load]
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
      - if: matrix.part == 'wine'
        name: Download Node.js for Windows
        run: |
          curl --fail --silent --show-error --output /tmp/node.exe https://nodejs.org/dist/latest-v26.x/win-x64/node.exe
          echo WINDOWS_NODE=/tmp/node.exe >>"$GITHUB_ENV"
      - run: npm run test:long -- ${{ matrix.part }}
        # A run by hand has the usual rounds. Each night searches further, with a new seed.
        env:
          SOAK_SCALE: ${{ github.event_name == 'schedule' && 10 || 1 }}
          SOAK_SEED: ${{ github.event_name == 'schedule' && github.run_id || 1 }}
