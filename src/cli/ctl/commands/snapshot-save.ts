/** `snapshot save`: saves a member's database to a file. Source: etcd `client/v3/snapshot/v3_snapshot.go`. */

import type { FileHandle } from "node:fs/promises";
import type { GrpcCallOptions, GrpcClient } from "#etcd-api/client/grpc-client.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { joinChunks, replaceFile } from "#lib/files/write-file.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { formatProgressBar } from "#lib/terminal/progress-bar.ts";
import { command } from "../command.ts";
import { CtlError, ExitCode, failWith, formatCtlError, getSingleArgument } from "../exit.ts";
import { write } from "../output.ts";
import { printsAs36 } from "../printers/output-style.ts";
import { startProgress } from "../progress.ts";

/** A snapshot consists of pages, whose size is a multiple of 512 bytes, followed by a SHA-256 hash. */
const SECTOR = 512;
const HASH_BYTES = 32;
const PRIVATE = 0o600;

export const snapshotSave = command({
  usage: "save <filename>",
  more: `Uses the first of --endpoints that answers and has a leader, or else any that answers. The transfer has no time limit
  unless --command-timeout is given.`,
  async run(session, args) {
    const placeholder = printsAs36(session.values) ? " <filename>" : "";
    const path = getSingleArgument(args, `snapshot save expects one argument${placeholder}`);
    const client = await session.client();
    const endpoint = await chooseEndpoint(client, session).catch(failWith(ExitCode.interrupted));
    // Closing the client fails the transfer, which removes the partial file.
    session.trapInterrupts().addEventListener("abort", () => client.close());
    const timeoutMs = session.given.has("command-timeout") ? session.timeoutMs : undefined;
    const temporary = `${path}.part`;
    let version = "";
    const download = async (file: FileHandle): Promise<void> => {
      version = await receive(client, { endpoint, timeoutMs }, file).catch(failWith(ExitCode.interrupted));
    };
    const toError = (error: unknown): Error =>
      new CtlError(
        ExitCode.interrupted,
        `could not ${(error as NodeJS.ErrnoException).syscall ?? "write"} ${temporary} (${formatCtlError(error)})`,
      );
    await replaceFile(path, download, { mode: PRIVATE, temporary, toError });
    write(`Snapshot saved at ${path}\n`);
    if (version !== "" && printsAs36(session.values, true)) write(`Server version ${version}\n`);
  },
});

/**
 * Chooses the member to download from. It prefers a member that has a leader, because a partitioned member may have old
 * data.
 * @throws RpcError
 */
async function chooseEndpoint(client: GrpcClient, { timeoutMs }: GrpcCallOptions): Promise<string> {
  let fallback: string | undefined;
  let failure: unknown;
  const chosen = Promise.withResolvers<string>();
  const probes = client.endpoints.map(async (endpoint) => {
    try {
      const { leader, isLearner } = await client.call(Maintenance.method.status, {}, { timeoutMs, endpoint });
      if (isLearner) failure ??= RPC_ERRORS.learnerUnsupported;
      else if (leader === 0n) fallback ??= endpoint;
      else chosen.resolve(endpoint);
    } catch (error) {
      failure ??= error;
    }
  });
  const current = await Promise.race([chosen.promise, Promise.all(probes).then(() => undefined)]);
  if (current !== undefined) return current;
  if (fallback === undefined) throw failure;
  process.stderr.write(`warning: ${fallback} has no leader, so its snapshot may lack recent writes\n`);
  return fallback;
}

/** Downloads the snapshot into `file`. Returns the storage version, which is empty before etcd 3.6. */
async function receive(client: GrpcClient, options: GrpcCallOptions, file: FileHandle): Promise<string> {
  const line = await startProgress("requesting a snapshot");
  try {
    const stream = await client.stream(Maintenance.method.snapshot, options);
    stream.write({});
    stream.end();
    let size = 0;
    let storageVersion = "";
    let total = 0;
    async function* readBlobs(): AsyncGenerator<Uint8Array> {
      for await (const { blob, remainingBytes, version } of stream) {
        storageVersion = version;
        size += blob.length;
        total = size + toNumber(remainingBytes);
        yield blob;
      }
    }
    for await (const chunk of joinChunks(readBlobs())) {
      // Use `writeFile`, because `write` may stop halfway on a nearly full disk.
      await file.writeFile(chunk);
      line.show(`snapshot ${formatProgressBar(size, total)} of ${formatHumanBytes(total)}`);
    }
    if (size % SECTOR !== HASH_BYTES)
      throw new CtlError(ExitCode.interrupted, `sha256 checksum not found [bytes: ${size}]`);
    return storageVersion;
  } finally {
    line.end();
  }
}
