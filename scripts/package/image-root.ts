/** The image's file system: the tree, and the few files of the build machine's Debian that it needs. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { copy, link, run, write } from "./files.ts";
import { CURRENT, installTree, listBinaries, RUNTIME, type Tree } from "./tree.ts";

/** `bin/quorate` needs these programs. */
const PROGRAMS = ["/bin/dash", "/bin/readlink"];
const DOC = "/usr/share/doc";
/** The copyright files of the libraries and programs refer to these texts. */
const LICENSES = ["GPL-2", "GPL-3", "LGPL-2.1"].map((name) => `/usr/share/common-licenses/${name}`);

export function assembleImageRoot(tree: Tree, target: string): void {
  installTree(tree, target);
  link(`${CURRENT}/${RUNTIME}`, join(target, "usr/bin/node"));
  link("dash", join(target, "bin/sh"));
  // Without this folder, Node prints a warning before quorate falls back to the built-in CAs.
  mkdirSync(join(target, "etc/ssl/certs"), { recursive: true });
  mkdirSync(join(target, "tmp"));
  run("chmod", "1777", join(target, "tmp"));

  const libraries = run("ldd", ...PROGRAMS, ...listBinaries(tree)).match(/\/\S+(?= \(0x)/g) ?? [];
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
