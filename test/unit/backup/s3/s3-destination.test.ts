/** The requests that a bucket gets. test/e2e/agent/backups.test.ts sends them to a real server. */
import { createHash } from "node:crypto";
import { S3Client } from "@aws-sdk/client-s3";
import { expect, test, vi } from "vitest";
import { openDestination } from "#backup/backup-store.ts";
import type { Destination } from "#backup/destination.ts";
import { collectBytes } from "../memory-destination.ts";
import { stubAwsVariables } from "./fake-aws.ts";

const PART = Buffer.alloc(16 * 1024 * 1024);
const OBJECT = { Bucket: "bucket", Key: "a/b/name" };

type Input = Readonly<Record<string, unknown>>;

/**
 * Opens a bucket that records its requests instead of sending them. A request's `Body` is recorded as its length.
 * @param respond Gets the name of each operation, such as `PutObject`.
 */
async function openBucket(respond: (operation: string, input: Input) => object = () => ({})) {
  const requests: [operation: string, input: Input][] = [];
  const send = (command: { input: Input }, { abortSignal }: { abortSignal: AbortSignal }) => {
    abortSignal.throwIfAborted();
    const operation = command.constructor.name.replace("Command", "");
    const { Body } = command.input;
    requests.push([operation, { ...command.input, ...(Buffer.isBuffer(Body) && { Body: Body.length }) }]);
    return respond(operation, command.input);
  };
  const spy = vi.spyOn(S3Client.prototype, "send");
  spy.mockImplementation(((...args: Parameters<typeof send>) =>
    Promise.resolve().then(() => send(...args))) as never);
  stubAwsVariables();
  const stop = new AbortController();
  const bucket = await openDestination("s3://bucket/a//b/", stop.signal);
  return { bucket, requests, stop };
}

async function list(bucket: Destination): Promise<unknown[]> {
  const files = [];
  for await (const file of bucket.list("cluster-")) files.push(file);
  return files;
}

test("a small backup is stored with its checksum in one request, and read and removed under the same key", async () => {
  const { bucket, requests } = await openBucket(() => ({ Body: [Buffer.from("data")] }));
  await bucket.put("name", [Buffer.from("data")]);
  expect(String(await collectBytes(bucket.get("name")))).toBe("data");
  await bucket.remove("name");
  expect(requests).toEqual([
    ["PutObject", { ...OBJECT, Body: 4, ContentMD5: createHash("md5").update("data").digest("base64") }],
    ["GetObject", OBJECT],
    ["DeleteObject", OBJECT],
  ]);
});

test("a large backup is stored in parts, and completed once with all of them", async () => {
  const { bucket, requests } = await openBucket((_, { PartNumber }) => ({ UploadId: "u", ETag: PartNumber }));
  await bucket.put("name", [PART, Buffer.of(1)]);
  const upload = { ...OBJECT, UploadId: "u" };
  const Parts = [1, 2].map((n) => ({ ETag: n, PartNumber: n }));
  expect(requests).toMatchObject([
    ["ListMultipartUploads", { Bucket: "bucket", Prefix: "a/b/" }],
    ["CreateMultipartUpload", OBJECT],
    ["UploadPart", { ...upload, PartNumber: 1, Body: PART.length }],
    ["UploadPart", { ...upload, PartNumber: 2, Body: 1 }],
    ["CompleteMultipartUpload", { ...upload, MultipartUpload: { Parts } }],
  ]);
});

test("an upload that a shutdown interrupts is aborted, and fails with the shutdown's reason", async () => {
  const { bucket, requests, stop } = await openBucket((operation) => {
    if (operation === "AbortMultipartUpload") throw new Error("access denied");
    if (operation === "CreateMultipartUpload") stop.abort(new Error("stopping"));
    return { UploadId: "u" };
  });
  await expect(bucket.put("name", [PART, Buffer.of(1)])).rejects.toThrow("stopping");
  await expect(bucket.put("name", [Buffer.of(1)])).rejects.toThrow("stopping");
  expect(requests).toEqual([
    ["ListMultipartUploads", { Bucket: "bucket", Prefix: "a/b/" }],
    ["CreateMultipartUpload", OBJECT],
    ["AbortMultipartUpload", { ...OBJECT, UploadId: "u" }],
  ]);
});

test("a listing follows every page, even an empty one, and names the files without their folder", async () => {
  const pages = [
    { IsTruncated: true, NextContinuationToken: "1", Contents: [{ Key: "a/b/cluster-1", Size: 7 }] },
    { IsTruncated: true, NextContinuationToken: "2" },
    { Contents: [{ Key: "a/b/cluster-2" }] },
  ];
  const { bucket, requests } = await openBucket(
    (_, input) => pages[Number(input["ContinuationToken"] ?? 0)] ?? {},
  );
  expect(await list(bucket)).toEqual([
    { name: "cluster-1", bytes: 7 },
    { name: "cluster-2", bytes: 0 },
  ]);
  expect(requests[0]).toEqual(["ListObjectsV2", { Bucket: "bucket", Prefix: "a/b/cluster-" }]);
});

test("an endless listing fails", async () => {
  const { bucket, requests } = await openBucket(() => ({ IsTruncated: requests.length < 2000 }));
  await expect(list(bucket)).rejects.toThrow("1000 pages");
});
