/** The commands of `quorate token` that edit the list of a DNS token, restore a token, and print DNS records. */
import { defineCommand, printNote } from "#cli/support/command.ts";
import {
  CLIENT_URL_FLAGS,
  createServiceClient,
  SERVICE_FLAGS,
  SETTING_FLAGS,
} from "#cli/support/service-flags.ts";
import type { MemberList } from "#discovery-api/client/client-types.ts";
import { isTokenHash } from "#discovery-api/client/http/token-url.ts";
import type { ListChange, MemberChange } from "#discovery-api/messages/token-status.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean, type FlagValues } from "#lib/flags/flags.ts";
import { COMMON_FLAGS, chooseClient, createAdminClient, printLines } from "./admin-client.ts";
import { formatSettingChange } from "./text.ts";

const FLAGS = { Output: { json: boolean("print JSON") }, ...SERVICE_FLAGS };
const LIST_FLAGS = { ...SETTING_FLAGS, ...CLIENT_URL_FLAGS };

const SHARED_HELP = `The command only changes DNS, and prints the steps that go with it. For the whole procedure, see
\`quorate docs bootstrap/dns-members\`.

The token's URL is enough, unless the token has an owner key. In that case, put that key or an admin
key in --access-key-file, and name the service with --server.
`;

export const setMember = defineCommand({
  flags: FLAGS,
  help: `quorate token set-member: add a member to a DNS token, or move it

Usage: quorate token set-member HASH|TOKEN|URL NAME=PEER_URL [FLAGS]

Before you add a member to a running cluster, run \`etcdctl member add --learner\`. Before you move a
member, stop it. If its port changes, or \`etcdctl member list\` shows its IP address instead of a
host name, it also needs \`etcdctl member update\`.

${SHARED_HELP}`,
  examples: ['quorate token set-member "$URL" infra3=http://10.0.1.13:2380'],
  argumentWords: [],
  argumentsMax: 2,
  async run(values, [token, member = ""], { given }) {
    const [, name, peerUrl] = /^([^=]+)=(.+)$/.exec(member) ?? [];
    if (!token || name === undefined || peerUrl === undefined)
      throw new UsageError(
        "expected the token's URL, and then NAME=PEER_URL, such as infra3=http://10.0.1.13:2380",
      );
    printChange(values, await chooseClient(token, values, given).setMember(token, name, peerUrl));
    return 0;
  },
});

export const removeMember = defineCommand({
  flags: FLAGS,
  help: `quorate token remove-member: remove a member from a DNS token

Usage: quorate token remove-member HASH|TOKEN|URL NAME [FLAGS]

Run \`etcdctl member remove\` and stop the member first, because the other members cannot reach it
without its host name.

${SHARED_HELP}`,
  examples: ['quorate token remove-member "$URL" infra2'],
  argumentWords: [],
  argumentsMax: 2,
  async run(values, [token, name], { given }) {
    if (!token || !name) throw new UsageError("expected the token's URL, and then the member's name");
    printChange(values, await chooseClient(token, values, given).removeMember(token, name));
    return 0;
  },
});

export const setMembers = defineCommand({
  flags: { Settings: LIST_FLAGS, ...FLAGS },
  help: `quorate token set-members: replace all members of a DNS token

Usage: quorate token set-members HASH|TOKEN|URL NAME=PEER_URL... [FLAGS]

Makes the token list exactly these members, and changes nothing if it already does. One run may remove
one member at most, so that an incomplete list cannot cost the quorum. A setting stays as it is unless
you give its flag. To restore its default, give an empty value, or 0 for --client-port. The domain
cannot change.

${SHARED_HELP}`,
  examples: [
    'quorate token set-members "$URL" infra0=http://10.0.1.10:2380 infra1=http://10.0.1.11:2380 infra2=http://10.0.1.12:2380 --client-scheme https',
  ],
  argumentWords: [],
  argumentsMax: Number.POSITIVE_INFINITY,
  async run(values, [token = "", ...members], { given }) {
    const list = readMemberList(token, members, values, given);
    const result = await chooseClient(token, values, given).setMembers(token, list);
    for (const warning of result.warnings) printNote(`warning: ${warning}`);
    printLines(values, result, formatListChange(result));
    return 0;
  },
});

export const restore = defineCommand({
  flags: { Settings: LIST_FLAGS, ...COMMON_FLAGS },
  help: `quorate token restore: bring back a deleted token, or a lost DNS token

Usage: quorate token restore TOKEN|URL [FLAGS]
       quorate token restore TOKEN|URL NAME=PEER_URL... [FLAGS]

Without members, the command brings back a complete token as it was when it was deleted. A private
service keeps that copy for --token-ttl, except of a signed token.

With members, it creates a DNS token again, so that its cluster gets the same DNS names. Give the
settings that it had, too. The command needs an admin key, and never replaces a live token.

If the service has lost a token that was created with an idempotency key, its owner can get it back
without you, by repeating that request. See \`quorate docs bootstrap/dns-as-code\`.
`,
  examples: [
    'quorate token restore "$URL" --access-key-file admin.key',
    'quorate token restore "$URL" infra0=http://10.0.1.10:2380 --access-key-file admin.key',
  ],
  argumentWords: [],
  argumentsMax: Number.POSITIVE_INFINITY,
  async run(values, [token = "", ...members], { given }) {
    if (isTokenHash(token))
      throw new UsageError("a hash only finds a token that still exists", {
        advice: "give its discovery URL, or the token itself",
      });
    const isWhole = members.length === 0 && !Object.keys(LIST_FLAGS).some((flag) => given.has(flag));
    const list = isWhole ? undefined : readMemberList(token, members, values, given);
    const restored = await createAdminClient(values, given).restore(token, list);
    for (const warning of restored.warnings) printNote(`warning: ${warning}`);
    const { ownerKey, ...details } = restored;
    printLines(values, { ...details, owner_key: ownerKey }, [
      `Token ${details.hash} restored: ${details.summary}`,
      ...(details.domain === undefined ? [] : [`DNS domain: ${details.domain}`]),
      ...(ownerKey === undefined ? [] : [`New owner key, shown only once: ${ownerKey}`]),
    ]);
    return 0;
  },
});

export const zone = defineCommand({
  flags: SERVICE_FLAGS,
  help: `quorate token zone: print a token's DNS records, for another name server

Usage: quorate token zone URL DOMAIN [FLAGS]

Prints the SRV and address records below DOMAIN, as the lines of a zone file. The token must be
complete. The service does not answer for DOMAIN, so import the records again after each change.
`,
  examples: ['quorate token zone "$URL" etcd.example.com > etcd.zone'],
  argumentWords: [],
  argumentsMax: 2,
  async run(values, [url, domain]) {
    if (!url || !domain)
      throw new UsageError("expected the token's URL, and then a domain such as etcd.example.com");
    process.stdout.write(await createServiceClient(values).zoneFile(url, domain));
    return 0;
  },
});

/** Only the flags that the user has given become settings, so that the others stay as they are. */
function readMemberList(
  token: string,
  members: readonly string[],
  values: FlagValues<typeof LIST_FLAGS>,
  given: ReadonlySet<string>,
): MemberList {
  if (token === "" || members.length === 0)
    throw new UsageError(
      "expected the token's URL, and then NAME=PEER_URL for each member, such as infra0=http://10.0.1.10:2380",
    );
  const ifGiven = <T>(flag: keyof typeof LIST_FLAGS, value: T): T | undefined =>
    given.has(flag) ? value : undefined;
  return {
    members,
    label: ifGiven("label", values.label),
    domain: values.domain || undefined,
    clientPort: ifGiven("client-port", values.clientPort),
    clientScheme: ifGiven("client-scheme", values.clientScheme),
    clientHost: ifGiven("client-host", values.clientHost),
    srvName: ifGiven("srv-name", values.srvName),
  };
}

function printChange(output: { readonly json: boolean }, result: MemberChange): void {
  for (const warning of result.warnings ?? []) printNote(`warning: ${warning}`);
  printLines(output, result, formatMemberChange(result));
}

function formatMemberChange({ name, change, published_url, steps }: MemberChange): string[] {
  return [`Member ${name} ${change}: ${published_url}`, ...formatSteps(steps)];
}

function formatListChange({ changed, members, settings, steps }: ListChange): string[] {
  if (!changed) return ["The token already has these members and settings"];
  return [
    ...members.flatMap(formatMemberChange),
    ...settings.map(formatSettingChange),
    ...(steps.length === 0 ? [] : ["For the whole cluster:", ...formatSteps(steps)]),
  ];
}

function formatSteps(steps: readonly string[]): string[] {
  return steps.map((step, at) => `  ${at + 1}. ${step}`);
}
