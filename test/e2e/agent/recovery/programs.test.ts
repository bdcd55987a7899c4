import { describe, expect, test } from "vitest";
import { recoverAndRestore } from "#test/e2e/agent/recover-and-restore.ts";
import { ETCDS, etcd36, etcd37, quorateNode } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

describe.for([...ETCDS, ["etcd 3.6", etcd36], ["etcd 3.7", etcd37], ["quorate node", quorateNode]] as const)(
  "%s",
  ([, found]) => {
    test.for([
      ["in plain text", {}],
      ["with TLS and authentication", { hasTls: true, hasUsers: true }],
    ] as const)(
      "%s, a recovery and a restore keep the keys, leases and users",
      async ([, protection], context) => {
        const [lab, kind] = openLab(context, found);
        await expect(recoverAndRestore(lab, [kind, kind], protection)).resolves.toBeUndefined();
      },
    );
  },
);
