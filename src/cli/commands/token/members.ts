/** `quorate token set-member` and `remove-member`: edit the list of a DNS token. */
import { defineCommand } from "#cli/support/command.ts";
import {
  createServiceClient,
  findReadableService,
  SERVICE_FLAGS,
  type ServiceValues,
} from "#cli/support/service-flags.ts";
import type { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import type { MemberChange } from "#discovery-api/messages/token-status.ts";
import { UsageError } from "#lib/errors.ts";
import { boolean } from "#lib/flags/flags.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { createAdminClient, print } from "./admin-client.ts";

const FLAGS = { Output: { json: boolean("print JSON") }, ...SERVICE_FLAGS };

const SHARED_HELP = `The command only changes DNS, and prints the steps that go with it. For the whole procedure, see
\`quorate docs discovery/dns-members\`.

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

Stop the member and run \`etcdctl member remove\` first, because the other members cannot reach it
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

/** An operator may have got the URL from a stranger, so a key only goes to `--server` or to the installed service. */
function chooseClient(token: string, values: ServiceValues, given: ReadonlySet<string>): DiscoveryClient {
  if (given.has("server")) return createServiceClient(values);
  const server = /^(https?:\/\/.+)\/[0-9a-f]+\/*$/.exec(token)?.[1];
  if (server === undefined || findReadableService(given) !== undefined)
    return createAdminClient(values, given);
  if (values.accessKeyFile === "" || server === values.server)
    return createServiceClient({ ...values, server });
  throw new UsageError("the key in --access-key-file is only sent to --server", {
    advice: `if it is a key for that service, add --server ${server}`,
  });
}

function printChange(output: { readonly json: boolean }, result: MemberChange): void {
  const lines = [
    `Member ${result.name} ${result.change}: ${result.published_url}`,
    ...result.steps.map((step, at) => `  ${at + 1}. ${step}`),
  ];
  print(output, result, lines.map(toPrintable).join("\n"));
}
