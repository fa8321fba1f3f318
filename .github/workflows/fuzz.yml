# CI uses fixed seeds, so that its result depends only on the change. This workflow uses new seeds.
# A failure prints the command that repeats it.
name: New seeds

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fuzz:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm ci --no-audit --no-fund
      - run: npm run fuzz -- --seconds 600

  explore:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          # The comparison builds earlier releases.
          fetch-depth: 0
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update && apt-get install --yes mosquitto
      - run: npm ci --no-audit --no-fund
      - run: npm run explore -- --minutes 120
