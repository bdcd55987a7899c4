/** `quorate recover`: restores a cluster that has lost its quorum, or all its machines. */
import { setTimeout as sleep } from "node:timers/promises";
import { tokenService } from "#client/http/token-service.ts";
import { withPatience } from "#client/http/with-patience.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { boolean, duration, formatDuration, integer, text, withoutVariable } from "#lib/flags/flags.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { printable } from "#lib/terminal/printable.ts";
import { nextLine } from "#tools/ctl/input.ts";
import { JOIN_FLAGS } from "#tools/join/join-flags.ts";
import { ANSWER_MS, Recovery } from "#tools/recover/recover-cluster.ts";
import { defineCommand } from "../support/command.ts";
import { readKey, SERVICE_FLAGS, SETTING_FLAGS, settingsOf } from "../support/service-flags.ts";

const FLAGS = {
  Recovery: {
    discovery: text("join URL; defaults to ETCD_DISCOVERY", "", "JOIN_URL"),
    ...SECRET_FLAGS,
    yes: withoutVariable(boolean("accept the plan and its loss without asking")),
    wait: withoutVariable(
      duration(
        "how long the machines get to answer; a shorter time can miss a member or a quorum",
        formatDuration(ANSWER_MS),
        1,
        600_000,
      ),
    ),
  },
  "Discovery service": JOIN_FLAGS["Discovery service"],
  "If the service has lost the token": {
    size: withoutVariable(integer("number of voting members; 0 does not create the token", 0, 0, 255)),
    ...SETTING_FLAGS,
    "access-key-file": SERVICE_FLAGS.Service["access-key-file"],
  },
} as const;

const HELP = `quorate recover: restore a cluster that has lost its quorum, or all its machines

Usage: quorate recover --discovery JOIN_URL [--yes] [FLAGS]

Run it on any machine that reaches the discovery service. The cluster's machines must run their usual command.
The machine with the newest data or backup starts a new cluster, and the others join it.
The command shows the plan and the loss, and asks. It refuses while a quorum exists, and is safe to repeat.

Exit codes: 0 the new cluster runs, 1 refused or failed, 2 bad usage.
`;

export const recover = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    '# Show the plan, and ask\nquorate recover --discovery "$JOIN_URL"',
    '# Recover although the discovery service has also lost its registry\nquorate recover --discovery "$JOIN_URL" --size 3',
  ],
  async run(values) {
    const discovery = values.discovery || (process.env["ETCD_DISCOVERY"] ?? "");
    if (discovery === "") throw new UsageError("--discovery is missing: set it to the cluster's join URL");
    const { url, key } = readJoinUrl(discovery, secretFrom(values.secretFile));
    if (key === undefined)
      throw new UsageError(
        "--discovery is an open token, which cannot recover a cluster; see `quorate docs cluster/lost-quorum without-a-join-url`",
      );
    const {
      discoveryCacert: caFile,
      discoveryCert: certFile,
      discoveryKey: keyFile,
      accessKeyFile,
      size,
    } = values;
    if ((certFile === "") !== (keyFile === ""))
      throw new UsageError("--discovery-cert and --discovery-key must be set together");
    const service = {
      ...tokenService(url, { caFile, certFile, keyFile }),
      key: accessKeyFile === "" ? undefined : readKey(accessKeyFile),
    };
    await new Recovery({
      token: new SignedToken(withPatience(service), key),
      clock: { now: () => performance.now(), date: Date.now, sleep },
      waitMs: values.wait,
      settings: size === 0 ? undefined : { ...settingsOf(values), size },
      print: (line) => void process.stdout.write(`${printable(line)}\n`),
      confirm: () => (values.yes ? Promise.resolve() : ask()),
    }).run();
    return 0;
  },
});

async function ask(): Promise<void> {
  process.stderr.write('Type "yes" to continue: ');
  const answer = await nextLine();
  if (!process.stdin.isTTY) process.stderr.write("\n");
  if (answer.trim() !== "yes")
    throw new RefusedError(
      "not_recovered",
      "the plan was not accepted, and nothing was changed; in a script, add --yes",
    );
}
