name: Prepare the container
description: Adds what .ci/install cannot get by itself, which is micromamba and etcd's official releases.

runs:
  using: composite
  steps:
    - run: git config --global --add safe.directory '*'
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with: { init-shell: none, micromamba-binary-path: /usr/local/bin/micromamba }
    - name: Download the newest etcd 3.5, 3.6 and 3.7
      shell: bash
      working-directory: /opt
      run: |
        etcd=https://github.com/etcd-io/etcd
        download() {
          tag=$(git ls-remote --tags --refs "$etcd" | grep -oP "refs/tags/\Kv\Q$1\E\.\d+$" | sort -V | tail -n 1)
          name=etcd-$tag-linux-amd64
          curl -fsSLO "$etcd/releases/download/$tag/$name.tar.gz"
          curl -fsSL "$etcd/releases/download/$tag/SHA256SUMS" | sha256sum --check --ignore-missing
          tar -xzf "$name.tar.gz" --no-same-owner
          # The tests would skip an etcd that does not run.
          "$name/etcd" --version
          echo "$2=$PWD/$name/etcd" >> "$GITHUB_ENV"
        }
        download 3.5 ETCD_35_PATCHED
        download 3.6 ETCD_36
        download 3.7 ETCD_37
