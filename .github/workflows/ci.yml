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
        stage: [readme, extensions, slow, newest, torch]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The tests of upgrades run earlier releases from the history.
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version # 3.14; uv fetches the newest Python itself.
      - run: .ci/run ${{ matrix.stage }}
