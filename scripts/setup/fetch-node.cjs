// Downloads the version of Node that pinned-node.json names: from the Node project, or else from conda-forge or npm.
// A download gets its final name last, so an interrupted one never exposes half a Node.
"use strict";
const { createHash } = require("node:crypto");
const fs = require("node:fs");
const path = require("node:path");
const { download } = require("./download.cjs");
const { version, site, official, npm } = require("./pinned-node.json");
const { ROOT, findProgram, run, runNpm, step } = require("./run.cjs");

const PLATFORM = `${process.platform}-${process.arch}`;
const DOWNLOADS = path.join(ROOT, ".cache/node");
const OFFICIAL_FOLDER = path.join(DOWNLOADS, `${version}-${PLATFORM}-official`);
const CONDA_FOLDER = path.join(DOWNLOADS, `${version}-${PLATFORM}-conda-forge`);
const NPM_FOLDER = path.join(DOWNLOADS, `${version}-${PLATFORM}`);
/** Short, because some networks only let npm through, and drop everything else. */
const OFFICIAL_TIMEOUT_MS = 5000;
const ADVICE = "install Node 26 or newer yourself";

/** Returns the folder with `bin/node` of an earlier download, or undefined. */
function findFetchedNode() {
  return [OFFICIAL_FOLDER, CONDA_FOLDER, NPM_FOLDER].find((folder) => fs.existsSync(folder));
}

/** Downloads a Node, and resolves to the folder with `bin/node`. `stage` is the empty folder of `withLock`. */
async function fetchNode(stage) {
  if (PLATFORM in official) {
    const text = `fetching Node ${version} once (the official build, from ${new URL(site).host})`;
    if (await step(text, () => unpackOfficial(stage))) return OFFICIAL_FOLDER;
  }
  return fetchUnofficialNode(stage);
}

async function unpackOfficial(stage) {
  const name = `node-v${version}-${PLATFORM}`;
  const archive = path.join(stage, `${name}.tar.gz`);
  const giveUp = (reason) => {
    console.error(`quorate:   ${reason}; trying another source`);
    return false;
  };
  try {
    fs.writeFileSync(archive, await download(`${site}/v${version}/${name}.tar.gz`, OFFICIAL_TIMEOUT_MS));
  } catch (error) {
    return giveUp(error.message);
  }
  const actual = createHash("sha256").update(fs.readFileSync(archive)).digest("hex");
  if (actual !== official[PLATFORM])
    return giveUp(
      `discarded the download, because its SHA-256 is ${actual} instead of ${official[PLATFORM]}`,
    );
  const unpacked = path.join(stage, name);
  const args = ["-xzf", archive, "-C", stage, "--no-same-owner", `${name}/bin/node`, `${name}/LICENSE`];
  if (!(await run("tar", args)) || !(await canRun(unpacked)))
    return giveUp(`${name} does not run on this system`);
  keep(unpacked, OFFICIAL_FOLDER);
  return true;
}

/** Resolves to the folder of conda-forge's Node or else of npm's copy, and downloads it if necessary. */
async function fetchUnofficialNode(stage) {
  if (fs.existsSync(CONDA_FOLDER)) return CONDA_FOLDER;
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

module.exports = { DOWNLOADS, fetchNode, fetchUnofficialNode, findFetchedNode };
