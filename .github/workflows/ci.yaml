# The parts of .ci/run, side by side, and npm audit. With CI=true, `.ci/run system` fails on a machine without jails.
# Each night, the long tier runs in shards with a new seed, which it prints, and so do the deployment tests.
# The README's commands also run on macOS, which may fail.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        part: [verify, test, sim, system]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - if: matrix.part != 'system'
        run: bash .ci/run ${{ matrix.part }}
      - if: matrix.part == 'system'
        uses: ./.github/actions/open-firewall
      # Jails need root, and sudo would replace the PATH that has the chosen Node.
      - if: matrix.part == 'system'
        run: sudo env "PATH=$PATH" CI=true bash .ci/run system

  long:
    name: long tier, shard ${{ matrix.shard }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The tests of upgrades build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      # The tests of backups fetch their S3 servers with it.
      - uses: mamba-org/setup-micromamba@v3
      - uses: ./.github/actions/open-firewall
      # Git refuses a checkout of another user, and the results record its commit.
      - run: sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Choose and print a new seed
        run: echo "SEED=$((GITHUB_RUN_NUMBER * 1000))" | tee -a "$GITHUB_ENV" "$GITHUB_STEP_SUMMARY"
      - run: sudo env "PATH=$PATH" CI=true bash .ci/run long --seed "$SEED" --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      # Unpacked into .test-results, npm run test:long -- --failed repeats their failures with the same seed.
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: test-results-${{ matrix.shard }}
          path: .test-results
          include-hidden-files: true

  deploy:
    name: deployment tests, shard ${{ matrix.shard }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - uses: mamba-org/setup-micromamba@v3
      - run: sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: sudo apt-get update && sudo apt-get install -y debootstrap debian-archive-keyring qemu-system-x86 pebble chromium libnss3-tools
      - run: npm ci
      - run: sudo env "PATH=$PATH" CI=true npm run test:deploy -- --shard ${{ matrix.shard }}/${{ strategy.job-total }}

  # The commands of the README. macOS is untested, so a failure blocks nothing.
  macos:
    continue-on-error: true
    runs-on: macos-15
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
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
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      # The bundled packages are development dependencies.
      - run: npm audit --include=dev
