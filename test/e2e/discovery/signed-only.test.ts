/** A signed token keeps unmodified etcd out. */

import { expect, test } from "vitest";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { ETCDS, etcd36, etcd37 } from "#test/support/lab/binaries.ts";
import { startMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

test.concurrent.for(ETCDS)(
  "%s exits on a signed token, and prints an error that names quorate join",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const joinUrl = await service.newSignedToken(1);
    const url = toPageUrl(joinUrl);
    for (const [at, discovery] of [url, `${service.url}/${new TokenKey().token}`].entries()) {
      const { program } = await startMember(lab, etcd, { name: `m${at}`, flags: ["--discovery", discovery] });
      expect(await program.waitForExit()).toMatchObject({ code: 1 });
      expect(program.output).toMatch(/this is a signed token.*quorate join/);
    }
    // etcd does not know the scheme, so it cannot send the secret to the service.
    const { program } = await startMember(lab, etcd, { name: "whole", flags: ["--discovery", joinUrl] });
    await program.waitForOutput(/unsupported protocol scheme/);
    expect(await service.status(url)).toMatchObject({ members: [] });
  },
);

test.for([
  ["etcd 3.6", etcd36],
  ["etcd 3.7", etcd37],
] as const)("%s exits on a signed --discovery-token, and names quorate join", async ([, found], context) => {
  const [lab, etcd] = openLab(context, found);
  const service = await sharedService(lab);
  const flags = ["--discovery-token", new TokenKey().token, "--discovery-endpoints", service.url];
  const { program } = await startMember(lab, etcd, { name: "a", flags });
  expect(await program.waitForExit()).toMatchObject({ code: 1 });
  expect(program.output).toContain("quorate join");
});
