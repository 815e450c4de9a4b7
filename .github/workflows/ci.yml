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
  tests:
    strategy:
      fail-fast: false
      matrix:
        stage: [readme, cluster, custom, oldest, slow, newest, torch]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      PIP_NO_CACHE_DIR: "1" # The disk is small, and torch takes gigabytes.
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The tests of upgrades run earlier releases from the history.
          persist-credentials: false
      - uses: actions/setup-python@v7
        if: matrix.stage == 'oldest'
        with:
          python-version: "3.11"
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v3 # .ci/newest-python fetches its Python with it.
        if: matrix.stage == 'newest'
        with:
          init-shell: none
          generate-run-shell: false
      - run: .ci/run ${{ matrix.stage }}
