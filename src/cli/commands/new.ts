/** `quorate new`: gets a token and prints its discovery URL, alone on standard output. */

import { existsSync } from "node:fs";
import { formatJoinUrl, readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, duration, integer, list, text, withoutVariable } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { readPkiFile } from "#net/pki/reloading.ts";
import { defineCommand, printNote, syncOutput } from "../support/command.ts";
import { rejectOwnerKeyFile, saveOwnerKey } from "../support/owner-key.ts";
import {
  CLIENT_URL_FLAGS,
  createServiceClient,
  FOLLOW_FLAG,
  SERVICE_FLAGS,
  SETTING_FLAGS,
  toTokenSettings,
} from "../support/service-flags.ts";

const FLAGS = {
  Token: {
    size: integer("number of members; usually 3 or 5, and not needed with --member", 3, 1, 1000),
    signed: boolean("create a signed token, whose cluster can replace members; needs quorate join"),
    "founding-window": duration(
      "how long machines may found a signed token's cluster",
      "24h",
      1000,
      8760 * 3_600_000,
    ),
    ...SETTING_FLAGS,
    ...CLIENT_URL_FLAGS,
    follow: FOLLOW_FLAG,
    member: list("create a permanent DNS token, for --discovery-srv; repeat for every member", {
      placeholder: "NAME=URL",
      acceptsEmpty: false,
    }),
    "idempotency-key-file": text(
      "file with an idempotency key, a secret that makes repeated runs print the same URL",
      "",
      "FILE",
    ),
    "owner-key": withoutVariable(
      boolean("ask for an owner key, which `quorate token sync` needs; the URL then no longer allows edits"),
    ),
    "owner-key-file": text(
      "new file for the owner key, if the service returns one; defaults to standard error",
      "",
      "FILE",
    ),
  },
  ...SERVICE_FLAGS,
};

const HELP = `quorate new: create a discovery token and print its URL

Usage: quorate new [--signed] [--size N] [--server URL] [FLAGS]

Prints a discovery URL, which you give to each member of a new cluster with --discovery.

With --member, it prints the URL of a DNS token. Keep that URL for editing the list, and give the
members only the domain, with --discovery-srv. If you add --idempotency-key-file, every run prints
the same URL, even after the service has lost its data. A repeated run never changes the list, so
follow it with \`quorate token set-members\`.

With --signed, it prints a join URL for \`quorate join\` instead, in the form \`quorate://SECRET@HOST\`.
A join URL gives full access to the cluster. Save it like a root password, because the service never
learns the secret and cannot show it to you again.
`;

export const newToken = defineCommand({
  flags: FLAGS,
  help: HELP,
  examples: [
    "# Create a token for three members at the service on this machine\nURL=$(quorate new --size 3)",
    "# Create a signed token, for a cluster that replaces its members\nexport QUORATE_JOIN_URL=$(quorate new --signed --size 3)",
    "# Use a service that asks for a key\nquorate new --server https://discovery.example.com --access-key-file team-a.key --label payments",
    "# Create a DNS token, for members that boot with --discovery-srv\nquorate new --member infra1=http://10.0.1.11:2380",
  ],
  async run(values, _, { given }) {
    if (given.has("founding-window") && !values.signed)
      throw new UsageError("--founding-window needs --signed");
    if (values.signed && values.ownerKeyFile !== "")
      throw new UsageError("a signed token has no owner key, because its secret does that job", {
        advice: "remove --owner-key-file",
      });
    // Reading the installed service's settings takes the code of all its flags.
    const installed = given.has("server")
      ? undefined
      : (await import("../support/installed-service.ts")).findReadableService(given);
    const service = createServiceClient(values, installed);
    const server = installed?.readAddress().url ?? values.server;
    const idempotencyKey =
      values.idempotencyKeyFile === ""
        ? undefined
        : String(readPkiFile("key", values.idempotencyKeyFile)).trim();
    if (idempotencyKey === undefined && existsSync(values.ownerKeyFile))
      rejectOwnerKeyFile(values.ownerKeyFile);
    const { url, warning, ownerKey } = await service.create({
      size: given.has("size") ? values.size : values.member.length || values.size,
      signed: values.signed,
      foundingWindowMs: values.foundingWindow,
      members: values.member,
      idempotencyKey,
      ...toTokenSettings(values),
      clientScheme: values.clientScheme || undefined,
      clientHost: values.clientHost || undefined,
      follow: values.follow ? undefined : false,
      ownerKey: values.ownerKey,
    });
    if (warning !== undefined) printNote(`warning: ${warning}`);
    const key = values.signed ? readJoinUrl(url).key : undefined;
    // Prefer the public URL. The client has built the join URL from the address that it used, which other machines may
    // not reach.
    if (key !== undefined) printJoinUrl(installed?.readOptions().publicUrl || server, key, values.size);
    else process.stdout.write(`${url}\n`);
    const code =
      ownerKey === undefined ? explainMissingKey(values) : saveOwnerKey(ownerKey, values.ownerKeyFile);
    // Ask `server` for the domain, because this machine may not reach the public address in the URL. Ignore a failure,
    // because other discovery services have no DNS.
    const token = key?.token ?? url.replace(/.*\//, "");
    const status = await service.status(`${server.replace(/\/+$/, "")}/${token}`).catch(() => undefined);
    if (status?.domain !== undefined) {
      printNote(`DNS domain: ${status.domain}`);
      if (key === undefined) printNote(status.lifetime);
    }
    syncOutput();
    return code;
  },
});

function printJoinUrl(server: string, key: TokenKey, size: number): void {
  const joinUrl = formatJoinUrl(server, key);
  process.stdout.write(`${joinUrl}\n`);
  printNote(`the token's page: ${readJoinUrl(joinUrl).url}`);
  printNote(
    `next, save the join URL like a root password; then set QUORATE_JOIN_URL to it on ${plural(size, "machine")}, and run \`quorate join\` there`,
  );
}

/** Returns the exit code. */
function explainMissingKey({ ownerKey, ownerKeyFile }: { ownerKey: boolean; ownerKeyFile: string }): number {
  if (ownerKey) printNote("the service returned no owner key; ask its operator for one");
  else if (ownerKeyFile !== "")
    printNote(
      `warning: the token has no owner key, so ${ownerKeyFile} was not written; to ask for one, add --owner-key`,
    );
  return ownerKey ? 1 : 0;
}
