# The parts of .ci/run, side by side.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # New advisories appear without a commit.
  schedule:
    - cron: '17 4 * * 1'

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    name: ${{ matrix.part }} on Node ${{ matrix.node }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        part: [verify, test, sim, system]
        node: [20, 24]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - if: matrix.part != 'system'
        run: bash .ci/run ${{ matrix.part }}
      # Jails need root, and sudo would replace the PATH that has the chosen Node.
      - if: matrix.part == 'system'
        run: sudo env "PATH=$PATH" CI=true bash .ci/run system

  # The commands of the README.
  macos:
    runs-on: macos-15
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: npm ci
      - run: npm run demo
      - name: A local cluster
        if: ${{ !cancelled() }}
        shell: bash
        run: |
          npx baton up --detach
          url=$(npx baton deploy examples/hello.ts --json | jq -r '.urls[0]')
          curl --fail "$url"
          npx baton down
      - if: ${{ !cancelled() }}
        run: npm test
      - name: Secret files, a killed worker and another time zone
        if: ${{ !cancelled() }}
        run: npx vitest run test/e2e/macos.test.ts

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      # The bundled packages are development dependencies.
      - run: npm audit --include=dev
