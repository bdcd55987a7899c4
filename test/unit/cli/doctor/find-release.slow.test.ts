import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { etcd36, etcd37, requireFound } from "#test/support/lab/binaries.ts";
import { createFolderWith, examine, getFreeUrl, listCodes } from "./support.ts";

test.for([
  ["3.6", etcd36, false],
  ["3.7", etcd37, true],
] as const)(
  "doctor recognizes the release of a real etcd %s binary",
  async ([, found, lacksDiscovery], context) => {
    const { etcd } = requireFound(context, found);
    context.skip(
      !readFileSync(etcd).includes("\ndep\t"),
      "this etcd was built without Go modules, as Debian builds it",
    );
    const environment = { ETCD_DISCOVERY: `${await getFreeUrl()}/d1f3f544983cc45239a1d6a6f868a632` };
    const findings = await examine([], [etcd, `--data-dir=${createFolderWith()}`], environment);
    expect(listCodes(findings).includes("discovery_removed")).toBe(lacksDiscovery);
  },
);
