/** `quorate leave`: removes a member on purpose. */
import { tokenService } from "#client/http/token-service.ts";
import { withPatience } from "#client/http/with-patience.ts";
import { readJoinUrl } from "#client/signed/join-url.ts";
import { secretFrom } from "#client/signed/secret-from.ts";
import { SignedToken } from "#client/signed/signed-token.ts";
import { EnvironmentError, UsageError } from "#lib/errors.ts";
import { duration, formatDuration, text } from "#lib/flags/flags.ts";
import { SECRET_FLAGS } from "#lib/flags/secret-flags.ts";
import { printable } from "#lib/terminal/printable.ts";
import { ACCESS_FLAGS, operatorAccess } from "#node/replace/cluster-access.ts";
import { labelOf } from "#node/replace/decide-join.ts";
import { JOIN_FLAGS } from "#tools/join/join-flags.ts";
import { lastReport, removeMembers } from "#tools/leave/remove-members.ts";
import { defineCommand, printNote } from "../support/command.ts";

const HELP = `quorate leave: remove a member before its machine stops

Usage: quorate leave --discovery JOIN_URL --name NAME [FLAGS]

It moves the leadership away from the member, removes the member, and reports that to the token.
The token keeps its size, so a waiting machine takes the place at once. The removed member exits, and does not join again.

Run it on any machine that reaches the members' client URLs. It is safe to repeat.
It refuses to remove a member without which the others would have no quorum.

Exit codes: 0 the cluster no longer has that member, 1 refused or not finished in time, 2 bad usage.
`;

export const leave = defineCommand({
  flags: {
    Leaving: {
      discovery: text("join URL; defaults to ETCD_DISCOVERY", "", "JOIN_URL"),
      ...SECRET_FLAGS,
      name: { ...text("name or ID of the member", "", "NAME"), variablePrefix: "ETCD_" },
      timeout: duration("how long the command may take", "1m", 1000, 3_600_000),
    },
    "Member API": ACCESS_FLAGS,
    "Discovery service": JOIN_FLAGS["Discovery service"],
  },
  help: HELP,
  examples: [
    '# Retire a machine\nquorate leave --discovery "$JOIN_URL" --name infra3',
    "# In a termination hook that has etcd's variables\nquorate leave --timeout 25s",
  ],
  async run(values) {
    const { name, timeout: timeoutMs } = values;
    const discovery = values.discovery || (process.env["ETCD_DISCOVERY"] ?? "");
    if (discovery === "") throw new UsageError("--discovery is missing: set it to the cluster's join URL");
    if (name === "") throw new UsageError("--name is missing: set it to the name of the member that leaves");
    const { url, key } = readJoinUrl(discovery, secretFrom(values.secretFile));
    if (key === undefined)
      throw new UsageError(
        "--discovery is an open token, which does not follow its cluster; get a join URL with `quorate adopt`, or use `etcdctl member remove`",
      );
    const { discoveryCacert: caFile, discoveryCert: certFile, discoveryKey: keyFile } = values;
    if ((certFile === "") !== (keyFile === ""))
      throw new UsageError("--discovery-cert and --discovery-key must be set together");
    const access = operatorAccess(values);
    const signal = AbortSignal.timeout(timeoutMs);
    const service = { ...tokenService(url, { caFile, certFile, keyFile }), signal };
    const token = new SignedToken(withPatience(service), key);
    const report = await lastReport(token).catch((error: unknown) => {
      if (!signal.aborted) throw error;
      throw new EnvironmentError("timeout", `${url} did not answer within ${formatDuration(timeoutMs)}`);
    });
    const removal = { token, report, access, signal, timeoutMs, note: printNote };
    const others = await removeMembers(removal, (departure) => departure.leave(name));
    if (others !== undefined) {
      const line = `${name} is not a member; the cluster has ${others.map(labelOf).toSorted().join(", ")}`;
      process.stdout.write(`${printable(line)}\n`);
    }
    return 0;
  },
});
