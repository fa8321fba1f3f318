# CI fuzzes with a fixed seed, so that its result depends only on the change. This workflow uses a new seed per target.
# A failure prints the command that repeats it.
name: Fuzz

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
