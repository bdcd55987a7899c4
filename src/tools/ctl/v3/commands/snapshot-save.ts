/** `snapshot save`: a member's database as a file. Source: etcd `client/v3/snapshot/v3_snapshot.go`. */
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { humanBytes } from "../../../../lib/human-bytes.ts";
import { type Command, command } from "../../command.ts";
import { ExitCode, Failure, failingWith, refuse } from "../../exit.ts";
import { write } from "../../output.ts";
import { bar, progress } from "../../progress.ts";
import { systemErrorText } from "../../system-error.ts";
import type { Client } from "../client.ts";
import * as rpc from "../rpc.ts";
import type { Session } from "../session.ts";

/** Behind pages, which have a multiple of 512 bytes, stands a SHA-256. */
const SECTOR = 512;
const HASH_BYTES = 32;
const PRIVATE = 0o600;

export const snapshotSave: Command<Session> = command({
  usage: "save <filename>",
  more: "Of one member, as it is now: --endpoints has to name one. It takes as long as it takes, unless --command-timeout is given.",
  flags: {},
  async run(session, args) {
    const [path = ""] = args;
    if (args.length !== 1) refuse("snapshot save expects one argument");
    const { client } = await session.connect();
    const { endpoints } = client;
    if (endpoints.length !== 1) {
      const message = `snapshot must be requested to one selected node, not multiple [${endpoints.join(" ")}]`;
      throw new Failure(ExitCode.interrupted, message, { hint: `--endpoints=${endpoints[0] ?? ""}` });
    }
    const part = `${path}.part`;
    try {
      const file = await open(part, "w", PRIVATE).catch((error: unknown) => {
        throw new Failure(ExitCode.interrupted, `could not open ${part} (${systemErrorText(error)})`);
      });
      await failingWith({ exitCode: ExitCode.interrupted }, receive(session, client, file));
      await rename(part, path);
    } finally {
      await rm(part, { force: true });
    }
    write(`Snapshot saved at ${path}\n`);
  },
});

async function receive(session: Session, client: Client, file: FileHandle): Promise<void> {
  const line = progress("asking for a snapshot");
  try {
    const timeoutMs = session.given.has("command-timeout") ? session.timeoutMs : undefined;
    const stream = await client.listen(rpc.snapshot, undefined, { timeoutMs });
    let size = 0;
    for await (const { blob, remainingBytes } of stream) {
      // Not by `write`, which may stop half-way on a disk that is almost full.
      await file.writeFile(blob);
      size += blob.length;
      line.show(`snapshot ${bar(size, size + remainingBytes)} of ${humanBytes(size + remainingBytes)}`);
    }
    if (size % SECTOR !== HASH_BYTES)
      throw new Failure(ExitCode.interrupted, `sha256 checksum not found [bytes: ${size}]`);
    await file.sync();
  } finally {
    line.end();
    await file.close();
  }
}
