#!/bin/sh
# Builds the previous release and its packages in .cache/previous-release, for the tests of upgrades. Keeps a finished build.
# With --minimal, it leaves out the packages, which only test/release needs.
set -eu
# `npm version` rewrites these two lines.
# Version 0.9.0.
commit=c73be621b

cd "$(dirname "$0")/.."
target=.cache/previous-release
if [ ! -e $target/built-$commit ]; then
  rm -rf $target
  mkdir -p $target
  git archive $commit | tar -x -C $target
  (cd $target && npm ci --prefer-offline --no-audit --no-fund --loglevel=error)
  touch $target/built-$commit
fi
# A test build of its image takes etcd and rclone from these folders.
mkdir -p $target/.cache
for folder in etcd-3.5 conda; do ln -sfn ../../$folder $target/.cache/$folder; done
if [ "${1-}" != --minimal ] && [ ! -e $target/packaged ]; then
  cd $target
  for format in deb archive; do npm run --silent package -- --test-build --only $format --compression 0; done
  touch packaged
fi
