# Runs .ci/run on GitHub. That script installs the Debian and npm packages that the tests need.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

# A new commit of a pull request ends the run of the one before.
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    # The tests get root on this machine, so it must be one that is thrown away, never a self-hosted runner.
    runs-on: ubuntu-24.04
    # The tests are meant to take less than 45 minutes on two cores without KVM. The rest is for slower runners.
    timeout-minutes: 75
    container:
      # The tests need Debian, and root. This is Debian 12 with the oldest major version of Node.js that farm supports.
      image: node:26-bookworm
      # The tests make namespaces, mounts and TAP devices, and leave orphans that an init must reap.
      options: --privileged --init
      volumes:
        # Loop devices that the tests create appear only in the host's /dev.
        - /dev:/dev
        # The tests' files need an ordinary file system, and the container's own is an overlay.
        - /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Let root use the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Allow user namespaces for ordinary users, as Debian does
        run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: .ci/run
