// Downloads the Node that pinned-node.json names. It comes from npm, because no other server need be reachable.
"use strict";
const { createHash } = require("node:crypto");
const fs = require("node:fs");
const path = require("node:path");
const { version, platforms } = require("./pinned-node.json");
const { ROOT, fail, run, runNpm, step } = require("./run.cjs");

const DOWNLOADS = path.join(ROOT, ".cache/node");
const ADVICE = "install Node 24 or newer yourself";

/** Returns the folder with `bin/node` and `LICENSE`, and downloads it if necessary. Exits the process on failure. */
function fetchNode() {
  const platform = `${process.platform}-${process.arch}`;
  const folder = path.join(DOWNLOADS, `${version}-${platform}`);
  if (fs.existsSync(folder)) return folder;
  if (!platforms[platform]) fail(`cannot fetch Node ${version} for ${platform}; ${ADVICE}`);
  const pinned = platforms[platform];
  step(`fetching Node ${version} once (npm package ${pinned.name}, about 55 MB)`, () =>
    download(pinned, folder),
  );
  return folder;
}

function download({ name, integrity }, folder) {
  const spec = `${name}@${version}`;

  // The folder gets its name last, so an interrupted or concurrent fetch never exposes half a Node.
  fs.mkdirSync(DOWNLOADS, { recursive: true });
  const stage = fs.mkdtempSync(path.join(DOWNLOADS, "partial-"));
  const removeStage = () => fs.rmSync(stage, { recursive: true, force: true });
  process.on("exit", removeStage);

  const pack = ["pack", spec, "--dry-run=false", "--pack-destination", stage];
  if (!runNpm(process.execPath, pack, { stdio: ["ignore", "ignore", 2] }))
    fail(`cannot download ${spec}; check your connection to the npm registry, or ${ADVICE}`);
  const archive = path.join(stage, `${name}-${version}.tgz`);
  const actual = `sha512-${createHash("sha512").update(fs.readFileSync(archive)).digest("base64")}`;
  if (actual !== integrity)
    fail(`discarded ${spec}, because its hash is ${actual} instead of ${integrity}; ${ADVICE}`);

  const unpacked = path.join(stage, "package");
  if (!run("tar", ["-xzf", archive, "-C", stage, "package/bin/node", "package/LICENSE"]))
    fail(`cannot unpack ${spec} in ${DOWNLOADS}; fix the error above, or ${ADVICE}`);
  if (!run(path.join(unpacked, "bin/node"), ["--version"], { stdio: ["ignore", "ignore", 2] }))
    fail(`${spec} does not run on this system (on Linux it needs glibc and libatomic); ${ADVICE}`);
  try {
    fs.renameSync(unpacked, folder);
  } catch (error) {
    // Another process may have finished first.
    if (!fs.existsSync(folder)) throw error;
  }
  removeStage();
}

module.exports = { DOWNLOADS, fetchNode };
