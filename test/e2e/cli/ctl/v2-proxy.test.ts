/** `quorate ctl` and `quorate doctor` against the proxy that an extra etcd becomes. */
import { expect, test } from "vitest";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { PROXY_READY, startMember, startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

test.for(selectPrograms("etcd 3.5", "etcd 3.4"))(
  "ctl and doctor recognise the v2 proxy of %s, and name its member",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const member = await startSingleMember(lab, etcd, "m");
    const flags = ["--proxy=on", `--initial-cluster=m=${member.peerUrl}`];
    const { program, clientUrl } = await startMember(lab, etcd, { name: "p", flags });
    await program.waitForOutput(PROXY_READY);
    const expected = new RegExp(
      `v2 proxy, which forwards only the v2 API[^]*endpoints: ${member.clientUrl}\n`,
    );
    const runQuorate = async (...args: string[]): Promise<string> => (await lab.run(QUORATE, args)).output;
    // ctl probes for only a second, which a busy machine can exceed.
    await expect
      .poll(() => runQuorate("ctl", `--endpoints=${clientUrl}`, "--command-timeout=100ms", "get", "k"))
      .toMatch(expected);
    expect(await runQuorate("doctor", "--timeout=60s", clientUrl)).toMatch(expected);
  },
);
