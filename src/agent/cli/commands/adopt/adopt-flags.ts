/** The flags of `quorate adopt`. */

import { AGENT_FLAGS } from "#agent/cli/support/open-agents.ts";
import { locationFlag } from "#backup/backup-flags.ts";
import { PEER_TLS_FLAGS } from "#cli/support/open-signed-token.ts";
import { SERVICE_FLAGS, SETTING_FLAGS } from "#cli/support/service-flags.ts";
import { DISCOVERY_TLS_FLAGS } from "#discovery-api/client/discovery-tls-flags.ts";
import { ACCESS_FLAGS } from "#etcd-api/client/member-credentials.ts";
import { boolean, type FlagValues, list, type MergedGroups, withoutVariable } from "#lib/flags/flags.ts";

const { "insecure-transport": _, ...CREDENTIAL_FLAGS } = ACCESS_FLAGS;

export const ADOPT_FLAGS = {
  Cluster: {
    endpoints: {
      ...list("client URLs of one or more voting members; not needed to replace the secret", {
        placeholder: "URL",
      }),
      variablePrefix: "ETCDCTL_",
    },
    ...CREDENTIAL_FLAGS,
    user: { ...ACCESS_FLAGS.user, help: "user to log in as, if authentication is enabled; needs no role" },
  },
  "New token": SETTING_FLAGS,
  "Existing token": {
    "join-url": { ...AGENT_FLAGS.Cluster["join-url"], help: "join URL to keep, instead of creating one" },
    "secret-file": { ...AGENT_FLAGS.Cluster["secret-file"], help: "file with the join URL to keep" },
    yes: withoutVariable(boolean("move the token to this cluster even if it belongs to another one")),
  },
  "Replacing the secret": {
    finish: withoutVariable(boolean("delete the previous token, once no machine has its secret")),
    "delete-backups": withoutVariable(
      locationFlag(
        "with --finish, delete the previous secret's backups in this directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH",
      ),
    ),
    machine: AGENT_FLAGS.Cluster.machine,
    "data-dir": AGENT_FLAGS.Cluster["data-dir"],
    ...PEER_TLS_FLAGS,
  },
  "Discovery service": { ...SERVICE_FLAGS.Service, ...DISCOVERY_TLS_FLAGS },
} as const;

export type AdoptValues = FlagValues<MergedGroups<typeof ADOPT_FLAGS>>;
