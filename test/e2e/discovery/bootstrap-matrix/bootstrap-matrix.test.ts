/**
 * Every program against every way to bootstrap, each with a fourth machine and a restart. Users find the same table in
 * docs/reference/etcd-versions.md, so change both together.
 */
import assert from "node:assert/strict";
import { test } from "vitest";
import {
  etcd31,
  etcd33,
  etcd34,
  etcd35,
  etcd36,
  etcd37,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { METHODS } from "./methods.ts";
import { full, joinsIfListed, needsTls, noFlag, proxy, saysHowToJoin, v2Proxy } from "./outcomes.ts";
import { Site } from "./site.ts";

const COLUMNS = ["URL", "custom URL", "v3 token", "custom v3 token", "SRV", "SRV with TLS"] as const;

// biome-ignore format: the columns are aligned
const ROWS = [
  //                            URL      custom   v3 token  custom    SRV            SRV with TLS
  ["etcd 3.1",     etcd31,      v2Proxy, v2Proxy, noFlag,   noFlag,   joinsIfListed, joinsIfListed],
  ["etcd 3.3",     etcd33,      v2Proxy, v2Proxy, noFlag,   noFlag,   joinsIfListed, joinsIfListed],
  ["etcd 3.4",     etcd34,      v2Proxy, v2Proxy, noFlag,   noFlag,   needsTls,      joinsIfListed],
  ["etcd 3.5",     etcd35,      v2Proxy, v2Proxy, noFlag,   noFlag,   joinsIfListed, joinsIfListed],
  ["etcd 3.6",     etcd36,      full,    full,    full,     full,     joinsIfListed, joinsIfListed],
  ["etcd 3.7",     etcd37,      noFlag,  noFlag,  full,     full,     joinsIfListed, joinsIfListed],
  ["quorate node", quorateNode, proxy,   proxy,   proxy,    proxy,    saysHowToJoin, saysHowToJoin],
] as const;

type Cell = `${(typeof ROWS)[number][0]} by ${(typeof COLUMNS)[number]}`;

/** These cells cover each program, each method and each outcome. `TEST_MATRIX=true` adds the others. */
const USUAL_CELLS: ReadonlySet<Cell> = new Set<Cell>([
  "etcd 3.1 by URL",
  "etcd 3.3 by custom URL",
  "etcd 3.4 by SRV",
  "etcd 3.5 by v3 token",
  "etcd 3.5 by SRV with TLS",
  "etcd 3.6 by URL",
  "etcd 3.7 by custom v3 token",
  "quorate node by v3 token",
  "quorate node by SRV",
]);

const cells = ROWS.flatMap(([program, found, ...outcomes]) =>
  COLUMNS.map((method, at) => ({
    name: `${program} by ${method}` as const,
    found,
    method,
    expectOutcome: outcomes[at],
  })),
);
const usual = cells.filter(({ name }) => USUAL_CELLS.has(name));
const others = cells.filter(({ name }) => !USUAL_CELLS.has(name));

for (const { name, found, method, expectOutcome } of selectRows(usual, others)) {
  assert(expectOutcome !== undefined);

  test(`bootstrapping ${name} has the outcome ${expectOutcome.name}`, async (context) => {
    const [lab, [etcd]] = openLab(context, requireBoth(found, namespaces));
    const site = await Site.open(lab, etcd);
    await expectOutcome(site, await METHODS[method](site));
  });
}
