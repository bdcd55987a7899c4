/** Checks how many members can wait at a small service. To see the numbers, run this file with `--silent=false`. */
import { expect, test } from "vitest";
import { makeAuthority } from "#test/support/certificates.ts";
import { nothing } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { HoldingClient } from "./client.ts";
import { createToken, createWatch, encodeWatch } from "./kinds.ts";
import { startService } from "./servers.ts";

const BATCH_SIZE = 20;

test.for([
  [1000, "v2", "https"],
  [1000, "v3", "https"],
  [2000, "v2", "http"],
  [2000, "v3", "http"],
] as const)(
  "with 512 MiB, %i members can wait with %s over %s",
  async ([wanted, protocol, scheme], context) => {
    const [lab] = openLab(context, nothing);
    const certificate = scheme === "https" ? makeAuthority().issue("service") : undefined;
    const server = await startService(lab, {
      certificate,
      memoryMib: 512,
      nodeFlags: ["--max-old-space-size=256"],
    });
    // Each member has a connection of its own.
    const client = new HoldingClient({ ...server, streamsMax: 1 });
    const wait = (token: string): Promise<unknown> =>
      protocol === "v2"
        ? client.sendHttp1({ path: `${token}?wait=true&recursive=true` }, "HTTP/1.1 200")
        : createWatch(client, encodeWatch(`/_etcd/registry${token}/members/`));

    let members = 0;
    for (;;) {
      const token = await createToken(client);
      for (let n = 0; n < BATCH_SIZE; n++) await wait(token);
      if ((await client.readMetric("quorate_memory_evictions_total")) > 0) break;
      members += BATCH_SIZE;
    }
    console.log(`| ${protocol} over ${scheme} | ${members} members |`);
    expect(members).toBeGreaterThanOrEqual(wanted);
  },
);
