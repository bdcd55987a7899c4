/** Runs `quorate ctl` without Node's start-up time, for tests that run many commands. */
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QUORATE } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";

/** These commands need a real process, because they get signals, start programs or use relative paths. */
const REAL = ["watch", "lock", "elect", "keep-alive", "snapshot"];

/** Starts `host-program.ts`, and returns the path of a shell script that passes its command to that host. */
export async function startHostedCtl(lab: Lab): Promise<string> {
  const host = lab.start("ctl", process.execPath, [join(import.meta.dirname, "host-program.ts")]);
  const [, port = ""] = await host.waitForOutput(/^port (\d+)$/m);
  const file = join(lab.dir, "quorate-ctl");
  const isReal = REAL.map((name) => `*' ${name} '*`).join("|");
  writeFileSync(
    file,
    `#!/bin/bash
case " $* " in ${isReal}) exec '${QUORATE}' ctl "$@";; esac
# Those that it has now, for the host: a redirection takes their places for a moment.
exec 4<&0 5>&1 6>&2 3<>/dev/tcp/127.0.0.1/${port}
echo $$ >&3
read -r code <&3
exit $code
`,
  );
  chmodSync(file, 0o755);
  return file;
}
