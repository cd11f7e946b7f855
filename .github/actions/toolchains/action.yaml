name: Toolchains
description: Installs the versions of Rust, Python and Node.js that Silhouette needs. Go fetches its own.

inputs:
  targets:
    description: Other targets for Rust, separated by commas
    default: ""

runs:
  using: composite
  steps:
    - uses: dtolnay/rust-toolchain@1.100.1
      with:
        components: clippy, rustfmt
        targets: ${{ inputs.targets }}
    - uses: actions/setup-node@v5
      with:
        node-version: 26
    # A job's container brings its own Python, since this one would need a newer C library.
    - uses: actions/setup-python@v6
      if: ${{ !job.container.id }}
      with:
        python-version: "3.15"
