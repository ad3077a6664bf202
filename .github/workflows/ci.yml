# Runs the gate and the full run of .ci/run on Debian 12, side by side.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.minutes }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: gate, argument: "", minutes: 90}
          - {name: full, argument: full, minutes: 300}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0  # scripts/build-release builds the previous release from the history

      - name: Make room for four builds
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet

      - name: Prepare the kernel
        run: |
          sudo modprobe --all loop fuse overlay
          # The sanitizers of clang 14 and g++ 12 crash with more address randomization.
          sudo sysctl vm.mmap_rnd_bits=28

      # The gate prefers the cache of a full run, which knows the files that clang-tidy has checked.
      - uses: actions/cache@v4
        with:
          path: ${{ runner.temp }}/cache
          key: cache-${{ matrix.name }}-${{ github.sha }}
          restore-keys: |
            cache-full-
            cache-gate-

      # --privileged: tests make namespaces and mount file systems. /dev: they use new loop devices.
      # --init: it reaps the servers that outlive their parents. /tmp is a volume, because the container's root is an overlay.
      # The copy belongs to root, because git refuses a checkout of another user.
      - name: Run .ci/run
        run: |
          docker run --rm --init --privileged --volume /dev:/dev --volume /tmp \
            --volume "$GITHUB_WORKSPACE:/checkout:ro" --volume "$RUNNER_TEMP/cache/ccache:/ccache" \
            --volume "$RUNNER_TEMP/cache/releases:/root/.cache/hiqlite/releases" \
            --env CCACHE_DIR=/ccache --env CCACHE_MAXSIZE=2G --env LANG=C.UTF-8 \
            debian:12 sh -ec 'cp -R /checkout /libhiqlite; exec /libhiqlite/.ci/run ${{ matrix.argument }}'
          sudo chown -R "$USER" "$RUNNER_TEMP/cache"
