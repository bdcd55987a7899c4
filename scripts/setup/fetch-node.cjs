// Downloads the version of Node that pinned-node.json names, from conda-forge or from npm. Neither is an official build.
// A download gets its final name last, so an interrupted one never exposes half a Node.
"use strict";
const { createHash } = require("node:crypto");
const fs = require("node:fs");
const path = require("node:path");
const { version, npm } = require("./pinned-node.json");
const { ROOT, findProgram, run, runNpm, step } = require("./run.cjs");

const PLATFORM = `${process.platform}-${process.arch}`;
const DOWNLOADS = path.join(ROOT, ".cache/node");
const CONDA_FOLDER = path.join(DOWNLOADS, `${version}-${PLATFORM}-conda-forge`);
const NPM_FOLDER = path.join(DOWNLOADS, `${version}-${PLATFORM}`);
const ADVICE = "install Node 24 or newer yourself";

/** Returns the folder with `bin/node` of an earlier download, or undefined. */
function findFetchedNode() {
  return [CONDA_FOLDER, NPM_FOLDER].find((folder) => fs.existsSync(folder));
}

/** Downloads a Node, and resolves to the folder with `bin/node`. `stage` is the empty folder of `withLock`. */
async function fetchNode(stage) {
  // conda's packages for Windows have another layout.
  if (process.platform !== "win32" && findProgram("micromamba") !== undefined) {
    const text = `fetching Node ${version} once (conda-forge's nodejs, with micromamba)`;
    if (await step(text, () => createPrefix(stage))) return CONDA_FOLDER;
    console.error(`quorate: micromamba did not install a working Node ${version}, so it will come from npm`);
  }
  return fetchNpmCopy(stage);
}

async function createPrefix(stage) {
  const prefix = path.join(stage, "conda");
  const args = ["create", "--quiet", "--yes", "--prefix", prefix, "--override-channels"];
  // OpenSSL would look for the system's CAs in PREFIX/ssl. This way it reads /etc/ssl, as in the official builds.
  // Node needs the prefix's path for nothing else, so the folder and the clone can be moved.
  args.push("--relocate-prefix", "/etc", "--channel", "conda-forge", `nodejs==${version}`);
  if (!(await run("micromamba", args)) || !(await canRun(prefix))) return false;
  // The tools put this folder first on the PATH, where its npm and openssl would hide the user's own.
  const programs = path.join(prefix, "bin");
  for (const name of fs.readdirSync(programs)) if (name !== "node") fs.rmSync(path.join(programs, name));
  keep(prefix, CONDA_FOLDER);
  return true;
}

/**
 * Resolves to the folder with `bin/node` and `LICENSE` of a third party's copy of Node, and downloads it if necessary.
 * Unlike conda-forge's Node, this copy is a single file, so a test build of the packages can include it.
 */
async function fetchNpmCopy(stage) {
  if (fs.existsSync(NPM_FOLDER)) return NPM_FOLDER;
  const pinned = npm[PLATFORM];
  if (!pinned) throw new Error(`cannot fetch Node ${version} for ${PLATFORM}; ${ADVICE}`);
  const text = `fetching Node ${version} once (a third party's npm package ${pinned.name}, about 55 MB)`;
  await step(text, () => unpackNpmCopy(pinned, stage));
  return NPM_FOLDER;
}

async function unpackNpmCopy({ name, integrity }, stage) {
  const spec = `${name}@${version}`;
  const pack = ["pack", spec, "--dry-run=false", "--pack-destination", stage];
  if (!(await runNpm(process.execPath, pack, { stdio: ["ignore", "ignore", 2] })))
    throw new Error(`cannot download ${spec}; check your connection to the npm registry, or ${ADVICE}`);
  const archive = path.join(stage, `${name}-${version}.tgz`);
  const actual = `sha512-${createHash("sha512").update(fs.readFileSync(archive)).digest("base64")}`;
  if (actual !== integrity)
    throw new Error(`discarded ${spec}, because its hash is ${actual} instead of ${integrity}; ${ADVICE}`);

  const unpacked = path.join(stage, "package");
  if (!(await run("tar", ["-xzf", archive, "-C", stage, "package/bin/node", "package/LICENSE"])))
    throw new Error(`cannot unpack ${spec} in ${stage}; fix the error above, or ${ADVICE}`);
  if (!(await canRun(unpacked)))
    throw new Error(`${spec} does not run on this system (on Linux it needs glibc and libatomic); ${ADVICE}`);
  keep(unpacked, NPM_FOLDER);
}

function canRun(folder) {
  return run(path.join(folder, "bin/node"), ["--version"], { stdio: ["ignore", "ignore", 2] });
}

function keep(staged, folder) {
  fs.mkdirSync(DOWNLOADS, { recursive: true });
  fs.renameSync(staged, folder);
}

module.exports = { DOWNLOADS, fetchNode, fetchNpmCopy, findFetchedNode };
