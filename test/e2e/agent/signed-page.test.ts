/** Founds a cluster with the command on a signed token's page, and watches that page. */
import { expect, test } from "vitest";
import { FOUNDERS, openNetwork } from "#test/e2e/discovery/page-network.ts";
import { etcd35, etcd36, etcd37 } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { withoutSecret } from "#test/support/lab/quorate.ts";

test.for([
  ["3.5", etcd35],
  ["3.6", etcd36],
  ["3.7", etcd37],
] as const)(
  "a new signed cluster of etcd %s is forming, not silent, and its page then shows the backups",
  async ([, version], context) => {
    const { service, run, copy } = await openNetwork(context, version, "http");
    const joinUrl = await service.newSignedToken(3);
    const url = withoutSecret(joinUrl);
    const command = (await copy(url, ">Start the members<")).replace("SECRET", new URL(joinUrl).username);
    for (const n of FOUNDERS) run(n, `${command} --data-dir data${n} --backup-to ./backups`);
    const headings = new Set<string | undefined>();
    await eventually("the page shows a backup", async () => {
      const page = await service.curl("-H", "Accept: text/html", url);
      headings.add(/<h1>(.*?)</.exec(page)?.[1]);
      return /id="backups".*?Current.*?Last backup/s.test(page) || undefined;
    });
    expect(headings).toContain("The cluster is forming");
    expect(headings).not.toContain("The cluster is silent");
  },
);
