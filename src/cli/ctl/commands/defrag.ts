/** `defrag`: returns free database space to the file system. Source: etcd `etcdctl/ctlv3/command/defrag_command.go`. */

import { Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";
import { boolean, text } from "#lib/flags/flags.ts";
import { formatGoDuration } from "#lib/go/duration.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { command } from "../command.ts";
import { listEndpoints } from "../connection/endpoints.ts";
import { CtlError, ExitCode, formatCtlError } from "../exit.ts";
import { write } from "../output.ts";
import { printsAs36 } from "../printers/output-style.ts";
import { withProgress } from "../progress.ts";

export const defrag = command({
  usage: "defrag",
  more: "Defragments one member at a time. An etcd member blocks requests meanwhile, so defragment the leader last.",
  flags: {
    cluster: boolean("use all members of the cluster, not only --endpoints"),
    "data-dir": text("defragment this data directory of a stopped member"),
  },
  async run(session, _args, { cluster, dataDir }) {
    if (dataDir !== "") return defragmentStopped(dataDir);
    const client = await session.client();
    let failures = 0;
    for (const endpoint of await listEndpoints(session, cluster)) {
      const options = { timeoutMs: session.timeoutMs, endpoint };
      const begin = performance.now();
      const formatElapsed = (end = ""): string =>
        printsAs36(session.values) ? `. took ${formatGoDuration(performance.now() - begin)}${end}` : "";
      try {
        await withProgress(`defragmenting ${endpoint}`, () =>
          client.call(Maintenance.method.defragment, {}, options),
        );
        write(`Finished defragmenting etcd member[${endpoint}]${formatElapsed()}\n`);
      } catch (error) {
        process.stderr.write(
          `Failed to defragment etcd member[${endpoint}]${formatElapsed(".")} (${formatCtlError(error)})\n`,
        );
        failures += 1;
      }
    }
    if (failures > 0) throw new CtlError(ExitCode.error, "");
  },
});

async function defragmentStopped(dataDir: string): Promise<void> {
  const { defragmentFile } = await import("#etcd-core/storage/defragment-file.ts");
  const { withStoppedMember } = await import("../stopped-member.ts");
  const work = () => withStoppedMember({ dataDir, walDir: "" }, defragmentFile);
  const { bytesBefore, bytes } = await withProgress(`defragmenting ${dataDir}`, work);
  write(
    `Finished defragmenting ${dataDir}: from ${formatHumanBytes(bytesBefore)} to ${formatHumanBytes(bytes)}\n`,
  );
}
