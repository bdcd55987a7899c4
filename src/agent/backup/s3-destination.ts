/** Keeps backups in an S3 bucket. The library finds the credentials, the region and the endpoint as AWS's own tools do. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { blocks } from "./blocks.ts";
import type { Chunks, Destination, StoredFile } from "./destination.ts";

/** One part is in memory at a time. S3 accepts 10,000 parts, so it rejects a backup above 156 GiB. */
const PART_BYTES = 16 * 1024 * 1024;
/** A longer listing fails, because a hostile server could send empty pages without end. */
const PAGES_MAX = 1000;
const CONNECT_TIMEOUT_MS = 10_000;
const IDLE_TIMEOUT_MS = 60_000;
const ABORT_TIMEOUT_MS = 5000;

export class S3Destination implements Destination {
  readonly location: string;
  readonly #bucket: string;
  /** Empty, or ends with a slash. */
  readonly #folder: string;
  readonly #options: { readonly abortSignal: AbortSignal };
  #client: S3Client | undefined;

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
    for (let count = 0, next: string | undefined; count < PAGES_MAX; count++) {
      const command = new ListObjectsV2Command({ ...request, ContinuationToken: next });
      const page = await this.#s3.send(command, this.#options);
      for (const { Key = "", Size = 0 } of page.Contents ?? [])
        yield { name: Key.slice(this.#folder.length), bytes: Size };
      next = page.NextContinuationToken;
      if (page.IsTruncated !== true) return;
    }
    throw new Error(`the listing has more than ${PAGES_MAX} pages`);
  }

  async put(name: string, content: Chunks): Promise<void> {
    const [s3, options, object] = [this.#s3, this.#options, this.#object(name)];
    const parts = [];
    let upload: (typeof object & { UploadId: string | undefined }) | undefined;
    try {
      for await (const { block, index, isLast } of blocks(content, () => PART_BYTES)) {
        // A bucket with Object Lock requires a checksum, and every server knows this one.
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
            options,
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
    const { Body } = await this.#s3.send(new GetObjectCommand(this.#object(name)), this.#options);
    yield* Body as AsyncIterable<Uint8Array>;
  }

  async remove(name: string): Promise<void> {
    await this.#s3.send(new DeleteObjectCommand(this.#object(name)), this.#options);
  }

  #object(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#folder + name };
  }

  get #s3(): S3Client {
    return (this.#client ??= newClient(process.env));
  }
}

function newClient(env: NodeJS.ProcessEnv): S3Client {
  const { region } = new S3Client({}).config;
  const bundle = env["AWS_CA_BUNDLE"];
  return new S3Client({
    // Other servers need no region, and AWS redirects to the right one.
    region: () => region().catch(() => env["AWS_DEFAULT_REGION"] || "us-east-1"),
    followRegionRedirects: true,
    // Other servers rarely have a DNS name for each bucket, or AWS's newer checksums.
    forcePathStyle: Boolean(env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"]),
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    requestHandler: {
      connectionTimeout: CONNECT_TIMEOUT_MS,
      socketTimeout: IDLE_TIMEOUT_MS,
      httpsAgent: { proxyEnv: env, ...(bundle && { ca: readFileSync(bundle) }) },
    },
  });
}
