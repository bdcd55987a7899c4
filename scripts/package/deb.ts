/** The Debian package. Its control file and scripts are in the folder `debian`. */
import { globSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { must } from "#lib/assert.ts";
import { ARCHITECTURE, copy, link, run, write } from "./files.ts";
import { listDebianLibraries, listSymbolVersions } from "./requirements.ts";
import { CURRENT, installTree, type Tree } from "./tree.ts";

const TEMPLATES = join(import.meta.dirname, "debian");

/**
 * Writes the Debian package to `file`.
 * @param stage A new folder to work in.
 * @param level The gzip level.
 */
export function writeDeb(tree: Tree, stage: string, file: string, level: number): void {
  installTree(tree, stage);
  link(`${CURRENT}/deploy/backup/quorate-backup`, join(stage, "usr/bin/quorate-backup"));
  const systemd = join(tree.folder, "deploy/systemd");
  for (const unit of globSync(["quorate-*.{service,timer}", "quorate-*.d/*"], { cwd: systemd }))
    copy(join(systemd, unit), join(stage, "usr/lib/systemd/system", unit));
  for (const name of ["sysusers", "tmpfiles"])
    copy(join(systemd, `${name}.conf`), join(stage, `usr/lib/${name}.d/quorate.conf`));
  const share = join(tree.folder, "share");
  for (const page of globSync("man/*/*", { cwd: share }))
    write(join(stage, "usr/share", `${page}.gz`), gzipSync(readFileSync(join(share, page)), { level: 9 }));
  // Debian's zsh looks for the completion functions of packages in a different folder.
  for (const script of globSync("{bash-completion,zsh,fish}/*/*", { cwd: share }))
    copy(
      join(share, script),
      join(stage, "usr/share", script.replace("site-functions", "vendor-completions")),
    );
  const licenses = ["NOTICE", "LICENSE", "THIRD-PARTY-LICENSES"].map((name) =>
    readFileSync(join(tree.folder, name)),
  );
  write(join(stage, "usr/share/doc/quorate/copyright"), licenses.join("\n"));

  const values: Readonly<Record<string, string>> = {
    // Debian sorts "~" before everything else, so the release is an upgrade from its test build.
    VERSION: tree.version.replace("-", "~"),
    FOLDER: tree.version,
    NODE: tree.node,
    ARCHITECTURE,
    KIB: String(Number.parseInt(run("du", "-sk", stage), 10)),
    LIBRARIES: listDebianLibraries(listSymbolVersions(tree)).join(", "),
  };
  for (const name of readdirSync(TEMPLATES)) {
    const text = readFileSync(join(TEMPLATES, name), "utf8").replaceAll(/@([A-Z]+)@/g, (_, key: string) =>
      must(values[key], () => `debian/${name} uses the unknown value ${key}`),
    );
    write(join(stage, "DEBIAN", name), text, text.startsWith("#!") ? 0o755 : 0o644);
  }
  run("dpkg-deb", "--root-owner-group", "-Zgzip", `-z${level}`, "--build", stage, file);
}
