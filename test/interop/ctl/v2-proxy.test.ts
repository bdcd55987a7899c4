/** `quorate ctl` and `quorate doctor` against the proxy that an extra etcd becomes. */
import { expect, test } from "vitest";
import { ETCDS, QUORATE } from "#test/support/lab/binaries.ts";
import { PROXY_READY, startLoner, startMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";

test.for(ETCDS)(
  "ctl and doctor recognise the v2 proxy of %s, and name its member",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const member = await startLoner(lab, etcd, "m");
    const flags = ["--proxy=on", `--initial-cluster=m=${member.peerUrl}`];
    const { program, clientUrl } = await startMember(lab, etcd, { name: "p", flags });
    await program.says(PROXY_READY);
    const said = new RegExp(`v2 proxy, which forwards only the v2 API[^]*endpoints: ${member.clientUrl}\n`);
    const outputOf = async (...args: string[]): Promise<string> => (await lab.run(QUORATE, args)).output;
    // ctl probes for only a second, which a busy machine can exceed.
    await expect
      .poll(() => outputOf("ctl", `--endpoints=${clientUrl}`, "--command-timeout=100ms", "get", "k"))
      .toMatch(said);
    expect(await outputOf("doctor", "--timeout=60s", clientUrl)).toMatch(said);
  },
);
