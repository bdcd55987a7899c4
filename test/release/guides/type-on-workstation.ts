/** Types a session that clones the repository and uses npm. It sees the last commit, not the working tree. */
import { symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { HERE, type Lab } from "#test/support/lab/lab.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { type Mismatch, typeStrictly } from "#test/support/lab/typist.ts";

export const workstationTools = requireBoth(findProgram("npm"), findProgram("dpkg-deb"));

export function typeOnWorkstation(lab: Lab, text: string): Promise<Mismatch | undefined> {
  symlinkSync(join(import.meta.dirname, "../../.."), join(lab.dir, "REPOSITORY"));
  const environment = {
    PATH: [join(lab.dir, "bin"), dirname(process.execPath), process.env["PATH"]].join(":"),
    npm_config_prefix: lab.dir,
    npm_config_prefer_offline: "true",
    npm_config_audit: "false",
    // A release is tested on its tag, and Git would explain the detached HEAD.
    GIT_CONFIG_COUNT: "1",
    GIT_CONFIG_KEY_0: "advice.detachedHead",
    GIT_CONFIG_VALUE_0: "false",
    PACKAGE_COMPRESSION: "0",
    // npm needs its registry, so `npm start` shares this machine's ports.
    QUORATE_LISTEN_HTTP: "http://127.0.0.1:0",
    QUORATE_LISTEN_DNS: "127.0.0.1:0",
  };
  const shell = new Shell(lab, HERE, environment);
  return typeStrictly(shell, text);
}
