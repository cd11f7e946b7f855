name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

# A new push to a pull request cancels the tests of the previous one.
concurrency:
  group: test-${{ github.head_ref || github.run_id }}
  cancel-in-progress: true

jobs:
  # Together, these jobs are `make ci-full`.
  ci:
    name: make ${{ matrix.target }}, on Linux x86-64
    strategy:
      fail-fast: false
      matrix:
        target: [ci, ci-extras, ci-kind]
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    env:
      # A test that would be skipped fails instead.
      SILHOUETTE_REQUIRE_ALL: "1"
    steps:
      - uses: actions/checkout@v5
        with:
          # The last release is built from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/free-space
      - uses: ./.github/actions/toolchains
        with:
          targets: aarch64-unknown-linux-gnu, wasm32-unknown-unknown
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.target }}
      - uses: mamba-org/setup-micromamba@v2
      # The image is also assembled for ARM, for which the runner's sources of packages have nothing.
      - name: Use the base image of releases
        run: sed -n 's/^ARG BASE=/SILHOUETTE_IMAGE_BASE=/p' Dockerfile >>"$GITHUB_ENV"
      # Network namespaces and kind need root.
      - run: sudo --preserve-env env "PATH=$PATH" make ${{ matrix.target }}
      - name: Let the cache read what root has built
        run: sudo chown --recursive "$USER" target ~/.cargo

  readme:
    name: The README's commands, on ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/free-space
      - uses: ./.github/actions/toolchains
      - uses: Swatinem/rust-cache@v2
      - run: make demo
      - run: make test
      - run: make test-long
