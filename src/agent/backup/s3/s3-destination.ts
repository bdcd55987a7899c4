/** Keeps backups in an S3 bucket. */
import { createHash } from "node:crypto";
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import type { Chunks, Destination, StoredFile } from "../destination.ts";
import { splitIntoBlocks } from "../split-into-blocks.ts";
import type { AwsCallOptions } from "./aws-http-handler.ts";
import { openS3Client } from "./open-s3-client.ts";

/** One part is in memory at a time. S3 accepts 10,000 parts, so it rejects a backup above 156 GiB. */
const PART_BYTES = 16 * 1024 * 1024;
/** A longer listing fails, because a hostile server could send empty pages forever. */
const PAGES_MAX = 1000;
/** A longer listing fails. This is room for 100,000 backups. */
const LISTING_BYTES_MAX = 64 * 1024 * 1024;
/** A longer download fails, because we cannot have stored a backup of that size. */
const OBJECT_BYTES_MAX = 10_000 * PART_BYTES;
/** A server may need several minutes to join the parts of a large upload. */
const COMPLETION_STEPS = 15;
const ABORT_TIMEOUT_MS = 5000;

export class S3Destination implements Destination {
  readonly location: string;
  readonly #bucket: string;
  /** Empty, or ends with a slash. */
  readonly #folder: string;
  readonly #options: AwsCallOptions;
  #client: Promise<S3Client> | undefined;

  /** @param location `s3://BUCKET/PREFIX` */
  constructor(location: string, abortSignal: AbortSignal) {
    const [, bucket = "", ...folders] = location.split("/").filter((part) => part !== "");
    this.location = location;
    this.#bucket = bucket;
    this.#folder = folders.map((folder) => `${folder}/`).join("");
    this.#options = { abortSignal };
  }

  async *list(prefix: string): AsyncGenerator<StoredFile> {
    const request = { Bucket: this.#bucket, Prefix: this.#folder + prefix };
    const s3 = await this.#open();
    let bytes = 0;
    const options: AwsCallOptions = { ...this.#options, onResponse: (length) => void (bytes += length) };
    for (let count = 0, next: string | undefined; count < PAGES_MAX; count++) {
      const command = new ListObjectsV2Command({ ...request, ContinuationToken: next });
      const page = await s3.send(command, options);
      if (bytes > LISTING_BYTES_MAX) throw new Error(`the listing is longer than ${LISTING_BYTES_MAX} bytes`);
      for (const { Key = "", Size = 0 } of page.Contents ?? [])
        yield { name: Key.slice(this.#folder.length), bytes: Size };
      next = page.NextContinuationToken;
      if (page.IsTruncated !== true) return;
    }
    throw new Error(`the listing has more than ${PAGES_MAX} pages`);
  }

  async put(name: string, content: Chunks): Promise<void> {
    const s3 = await this.#open();
    const options = this.#options;
    const object = this.#object(name);
    const completionOptions: AwsCallOptions = { ...options, steps: COMPLETION_STEPS };
    const parts = [];
    let upload: (typeof object & { UploadId: string | undefined }) | undefined;
    try {
      for await (const { block, index, isLast } of splitIntoBlocks(content, () => PART_BYTES)) {
        // A bucket with Object Lock requires a checksum, and every server supports MD5.
        const body = { Body: block, ContentMD5: createHash("md5").update(block).digest("base64") };
        if (isLast && index === 0)
          return void (await s3.send(new PutObjectCommand({ ...object, ...body }), options));
        upload ??= {
          ...object,
          UploadId: (await s3.send(new CreateMultipartUploadCommand(object), options)).UploadId,
        };
        const { ETag } = await s3.send(
          new UploadPartCommand({ ...upload, ...body, PartNumber: index + 1 }),
          options,
        );
        parts.push({ ETag, PartNumber: index + 1 });
        if (isLast)
          await s3.send(
            new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts: parts } }),
            completionOptions,
          );
      }
    } catch (error) {
      const abortSignal = AbortSignal.timeout(ABORT_TIMEOUT_MS);
      if (upload !== undefined)
        await s3.send(new AbortMultipartUploadCommand(upload), { abortSignal }).catch(() => undefined);
      throw error;
    }
  }

  async *get(name: string): AsyncGenerator<Uint8Array> {
    const s3 = await this.#open();
    const options: AwsCallOptions = { ...this.#options, downloadBytesMax: OBJECT_BYTES_MAX };
    const { Body } = await s3.send(new GetObjectCommand(this.#object(name)), options);
    yield* Body as AsyncIterable<Uint8Array>;
  }

  async remove(name: string): Promise<void> {
    const s3 = await this.#open();
    await s3.send(new DeleteObjectCommand(this.#object(name)), this.#options);
  }

  #object(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#folder + name };
  }

  #open(): Promise<S3Client> {
    this.#client ??= openS3Client();
    return this.#client;
  }
}
