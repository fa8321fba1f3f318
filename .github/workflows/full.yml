# Runs all tiers of the tests, every night and before a release.
name: Full tests

on:
  schedule:
    - cron: "41 1 * * *"
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [check, quick, system, cluster, variants, stress, compare, release, clients, deployments]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: node:20-bookworm
      # Podman's storage cannot be on the container's own overlay file system.
      options: --privileged --init --volume /var/lib/containers
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build earlier releases.
          fetch-depth: 0
      - uses: ./.github/actions/prepare
      - if: matrix.part == 'clients'
        run: apt-get update && apt-get install --yes default-jdk-headless maven libmbedtls-dev
      - run: bash .ci/run --full ${{ matrix.part }}
