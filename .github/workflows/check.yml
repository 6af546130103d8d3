# The gate for each change, and the sweeps every night.
name: check

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 270
    container:
      image: ${{ matrix.image }}
      options: --privileged --init # The test hosts and the manual's examples need namespaces.
    strategy:
      fail-fast: false
      matrix:
        image: ["debian:12"]
        stages: >-
          ${{ fromJSON(github.event_name == 'schedule'
          && '["sanitizers", "search", "platforms", "deploy", "stock"]'
          || '["all"]') }}
        include:
          - {image: "debian:13", stages: quick}
          - {image: "ubuntu:24.04", stages: quick}
          - {image: "ubuntu:24.04", stages: package}
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: mamba-org/setup-micromamba@v2 # For pyarrow and Kubernetes.
      - uses: actions/setup-node@v4 # For other projects' clients and servers.
        with:
          node-version: 26
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build the previous release.
      - run: git config --global --add safe.directory '*'
      - run: ./check.sh ${{ matrix.stages }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ strategy.job-index }}
          path: build/check/

  # Finds the cluster tests that depend on timing. The job's summary lists how often each one failed.
  repeat:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: debian:12
      options: --privileged --init
    env:
      MILLRACE_BIN: build/release/bin
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory '*'
      - run: tests/support/install_deps.sh package test
      - run: cmake --preset release && cmake --build --preset release --target programs
      - run: tests/support/old_release.sh
      - run: tests/support/repeat.py --rounds 5 tests/integration -m "not sweep and not stock" -n 4 | tee "$GITHUB_STEP_SUMMARY"
        shell: bash # With pipefail.
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-repeat
          path: build/repeat/*.*
