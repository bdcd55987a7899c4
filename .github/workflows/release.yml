# A tag builds a draft release. Publishing that draft pushes its images and its chart to the registry.
name: Release

on:
  push:
    tags: ["v*"]
  release:
    types: [published]

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  # A prefix such as registry.example.com/team. Without it, nothing is pushed.
  REGISTRY: ${{ vars.REGISTRY }}

jobs:
  test:
    if: github.event_name == 'push'
    uses: ./.github/workflows/ci.yml

  package:
    needs: test
    strategy:
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    # The container image takes its C library from the system that builds it.
    container: node:26-bookworm
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - name: Check that the tag names the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm ci
      # Downloads the official Node, etcd and rclone, and checks their hashes.
      - run: npm run package -- --official-node --etcd-image
      - if: runner.arch == 'X64'
        run: npm pack --pack-destination release
      - uses: actions/upload-artifact@v4
        with:
          name: release-${{ runner.arch }}
          path: release

  draft:
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
      # The attestation is signed with the workflow's own identity, and stored with the repository.
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with: { pattern: "release-*", path: release, merge-multiple: true }
      - name: Package the chart, with the registry as its default
        run: |
          sed -i "s|^  registry: \"\"|  registry: \"$REGISTRY\"|" deploy/helm/quorate/values.yaml
          grep "^  registry: \"$REGISTRY\"" deploy/helm/quorate/values.yaml
          version=${GITHUB_REF_NAME#v}
          helm package deploy/helm/quorate --version "$version" --app-version "$version"
          # Helm gives its file the same name as npm does.
          mv "quorate-$version.tgz" "release/quorate-$version-chart.tgz"
      # Users check a download with `gh attestation verify FILE --repo OWNER/REPO`.
      - name: Attest that this workflow has built the files from this commit
        uses: actions/attest-build-provenance@v3
        with:
          subject-path: release/quorate*
      - name: Draft a release with the packages and their part of the changelog
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          (cd release && sha256sum quorate* > SHA256SUMS)
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { found = $2 == version; next } found' CHANGELOG.md > notes.md
          gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --title "$GITHUB_REF_NAME" --notes-file notes.md

  publish:
    if: github.event_name == 'release' && vars.REGISTRY != ''
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - run: gh release download "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --dir release
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Log in to the registry
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          buildah login --username "$REGISTRY_USER" --password-stdin "${REGISTRY%%/*}" <<< "$REGISTRY_PASSWORD"
          helm registry login --username "$REGISTRY_USER" --password-stdin "${REGISTRY%%/*}" <<< "$REGISTRY_PASSWORD"
      - name: Push the images, and then the chart that needs them
        run: |
          version=${GITHUB_REF_NAME#v}
          for image in quorate quorate-etcd; do
            buildah manifest create "$image"
            for arch in amd64 arm64; do
              buildah manifest add "$image" "docker-archive:release/$image-$version-image-$arch.tar"
            done
            buildah manifest push --all "$image" "docker://$REGISTRY/$image:$version"
          done
          # Without its own folder, the chart would replace the image of the same name.
          helm push "release/quorate-$version-chart.tgz" "oci://$REGISTRY/charts"
