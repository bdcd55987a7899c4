/** Checks the lists in docs/reference/metrics.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { quorateNode } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

const read = (file: string): string => readFileSync(join(import.meta.dirname, "../../..", file), "utf8");

test("docs/reference/metrics.md lists exactly the metrics that are exported", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const { clientUrl } = await startSingleMember(lab, node, "m");
  // Nothing answers at the CA's address, but the service has the certificate's metrics.
  const acme = [
    "--public=localhost",
    "--acme-directory=https://127.0.0.1:1",
    "--listen-http=https://127.0.0.1:0,http://:0",
  ];
  const service = await Quorate.start(lab, {
    flags: ["--store=etcd", `--store-endpoints=${clientUrl}`, "--follow=127.0.0.0/8", ...acme],
  });
  const [, ofNode = "", ofService = ""] = read("docs/reference/metrics.md").split(
    /^### (?:Member|Discovery service)$/m,
  );
  for (const [url, list] of [
    [clientUrl, ofNode],
    [service.url, ofService],
  ] as const) {
    const text = await (await fetch(`${url}/metrics`)).text();
    const names = [...text.matchAll(/^# TYPE (?!process_|nodejs_)(\S+)/gm)].map(([, name]) => name);
    const listed = [...list.matchAll(/`([a-z]+_[a-z_]*[a-z])`/g)].map(([, name]) => name);
    expect(new Set(listed)).toEqual(new Set(names));
  }
});
