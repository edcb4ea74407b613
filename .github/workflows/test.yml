name: Test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        # A push or a pull request runs the default tier, and other events the shards of the full tier and the extended tier.
        part: ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request') && '["default"]' || '["1/4", "2/4", "3/4", "4/4", "extended"]') }}
    # The tests install Debian's packages, and start engines, whose data cannot be on the container's overlay file system.
    container:
      image: node:26-bookworm
      options: --privileged --init --cgroupns=host
      volumes: [/tmp, '/lib/modules:/lib/modules:ro']
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The extended tier compares earlier releases.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # Overlay networks need this module, which runners do not load.
      - run: apt-get update && apt-get install -y kmod && modprobe br_netfilter
      - if: matrix.part == 'default'
        run: .ci/run
      - if: matrix.part == 'extended'
        run: deploy/test --extended
      - if: contains(matrix.part, '/')
        run: deploy/test --shard "$SHARD"
        env:
          SHARD: ${{ matrix.part }}

  search:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: npm ci --ignore-scripts --no-audit --no-fund
      - run: npm run search -- --sweeps
      # Each run starts from a random seed. A failure prints the command that repeats it.
      - run: npm run search -- --minutes 60
