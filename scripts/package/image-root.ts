/** The image's file system: the tree, and the few files of the build machine's Debian that it needs. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { copy, link, listLibraries, run, write } from "./files.ts";
import { CURRENT, installTree, listBinaries, RUNTIME, type Tree } from "./tree.ts";

/** `bin/quorate` needs the first two. The others are for `kubectl cp` and `kubectl exec`. */
const PROGRAMS = ["dash", "readlink", "cat", "rm", "sleep", "tar"].map((name) => `/bin/${name}`);
const DOC = "/usr/share/doc";
/** The copyright files of the libraries and programs refer to these texts. */
const LICENSES = ["Apache-2.0", "GPL-2", "GPL-3", "LGPL-2.1"].map(
  (name) => `/usr/share/common-licenses/${name}`,
);

export function assembleImageRoot(tree: Tree, target: string): void {
  installTree(tree, target);
  // A container's user cannot write to the installation, and would compile everything at each start.
  run(join(target, "opt/quorate", tree.version, "deploy/fill-compile-cache"));
  link(`${CURRENT}/${RUNTIME}`, join(target, "usr/bin/node"));
  link("dash", join(target, "bin/sh"));
  // Without this folder, Node prints a warning before quorate falls back to the built-in CAs.
  mkdirSync(join(target, "etc/ssl/certs"), { recursive: true });
  mkdirSync(join(target, "tmp"));
  run("chmod", "1777", join(target, "tmp"));

  // The Node of a test build brings some libraries of its own.
  const libraries = listLibraries([...PROGRAMS, ...listBinaries(tree)]).filter(
    (file) => !file.startsWith(tree.folder),
  );
  const files = [...new Set([...PROGRAMS, ...libraries])];
  for (const file of [...files, ...LICENSES]) copy(file, join(target, file));
  // The pattern matches whether dpkg knows a file under /lib or under /usr/lib.
  const owners = run("dpkg-query", "--search", ...files.map((file) => `*${file}`));
  for (const name of new Set(owners.match(/^[^\s:]+(?=:)/gm))) {
    copy(join(DOC, name, "copyright"), join(target, DOC, name, "copyright"));
    // Vulnerability scanners look here in images that have no package manager.
    write(join(target, "var/lib/dpkg/status.d", name), `${run("dpkg-query", "--status", name)}\n`);
  }
}

/** Writes Node's public CAs to the file that etcd and rclone read. The build machine's own file may hold private CAs. */
export function writePublicCas(tree: Tree, target: string): void {
  const pem = run(join(tree.folder, RUNTIME), "--print", "tls.rootCertificates.join(os.EOL)");
  write(join(target, "etc/ssl/certs/ca-certificates.crt"), `${pem}\n`);
}
