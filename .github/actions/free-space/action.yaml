name: Free disk space
description: Deletes toolchains that we do not use. GitHub promises only 14 GB; docs/internals/development.md says what a build takes.

runs:
  using: composite
  steps:
    - if: runner.os == 'Linux' && runner.environment == 'github-hosted'
      shell: bash
      run: |
        sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/share/swift /usr/local/.ghcup /opt/hostedtoolcache/CodeQL
        df -h .
