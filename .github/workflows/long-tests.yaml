name: Long tests

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target:
          - soak MINUTES=30
          - soak PARTS=day
          - soak PARTS="sizes proxies small-machine"
          - soak-kubernetes
          - bench PARTS=release
          # These run as users type them: with optimised programs, and the default base image.
          - kind-demo OPTIMISED=1
          - dist test-dist
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    env:
      SILHOUETTE_REQUIRE_ALL: "1"
    steps:
      - uses: actions/checkout@v5
        with:
          # The last release is built from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/free-space
      - uses: ./.github/actions/toolchains
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo --preserve-env env "PATH=$PATH" make ${{ matrix.target }}
      - uses: actions/upload-artifact@v5
        if: always() && startsWith(matrix.target, 'soak ')
        with:
          name: soak-${{ strategy.job-index }}
          path: target/soak

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - uses: mamba-org/setup-micromamba@v2
      - run: make audit

  image:
    name: The whole Dockerfile, on ${{ matrix.runner }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/free-space
      - run: make image COMPILE_IN_DOCKER=1
