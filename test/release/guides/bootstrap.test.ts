/**
 * The first commands of the bootstrap guide must work unedited with each current etcd and each kind of service.
 * pages.test.ts only types the page with the newest etcd and an HTTPS service.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd36, etcd37, requireFound } from "#test/support/lab/binaries.ts";
import { typeDocument } from "#test/support/lab/typist.ts";

const PAGE = readFileSync(join(import.meta.dirname, "../../../docs/bootstrap/token.md"), "utf8");
const FIRST_STEPS = PAGE.slice(0, PAGE.indexOf("\n## With DNS SRV\n"));

const ON_A_LAN = FIRST_STEPS.replace(/--listen-http .*/, "--listen-http http://10.0.1.12:8087 \\").replaceAll(
  "https://discovery.example.com",
  "http://10.0.1.12:8087",
);

test.for([
  ["etcd 3.6", "HTTPS on port 443", etcd36, FIRST_STEPS],
  ["etcd 3.7", "HTTPS on port 443", etcd37, FIRST_STEPS],
  ["etcd 3.6", "HTTP on port 8087", etcd36, ON_A_LAN],
  ["etcd 3.7", "HTTP on port 8087", etcd37, ON_A_LAN],
] as const)(
  "the guide's first command boots %s from a service with %s",
  async ([, , found, steps], context) => {
    const { etcd } = requireFound(context, found);
    expect(steps).toContain("$NEWEST_ETCD");
    expect(await typeDocument(context, steps.replace("$NEWEST_ETCD", etcd))).toBeUndefined();
  },
);
