/** Keeps backups in an S3 bucket. */
import { createHash } from "node:crypto";
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  type S3ServiceException,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { defaultProvider } from "@aws-sdk/credential-provider-node";
import { EnvironmentError, getErrorCode, getErrorMessage } from "#lib/errors.ts";
import type { Chunks, Destination, StoredFile } from "../destination.ts";
import { splitIntoBlocks } from "../streaming-aead.ts";
import { type AwsCallOptions, AwsHttpHandler, guardMetadataRequests } from "./aws-http-handler.ts";
import { type AwsSettings, readAwsSettings } from "./aws-settings.ts";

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
/** An unfinished upload of this age belongs to a killed process. */
const ABANDONED_MS = 24 * 3_600_000;
const OWN_NAME = /^(?:(?:cluster|discovery)-[^/]*\.(?:backup|db)$|pieces-[^/]+\/\d{4})/;
/** A download fails if its connection breaks more often. */
const RESUMPTIONS_MAX = 3;
/** S3 sends these errors with status 400. */
const STALE_TOKEN = /^(?:ExpiredToken|InvalidToken|TokenRefreshRequired)/;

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
    let bytes = 0;
    let upload: (typeof object & { UploadId: string | undefined }) | undefined;
    try {
      for await (const { block, index, isLast } of splitIntoBlocks(content, () => PART_BYTES)) {
        // A bucket with Object Lock requires a checksum, and every server supports MD5.
        const body = { Body: block, ContentMD5: createHash("md5").update(block).digest("base64") };
        if (isLast && index === 0)
          return void (await s3.send(new PutObjectCommand({ ...object, ...body }), options));
        // A failure here must not prevent the backup.
        if (index === 0) await this.#abortAbandoned(s3).catch(() => undefined);
        upload ??= {
          ...object,
          UploadId: (await s3.send(new CreateMultipartUploadCommand(object), options)).UploadId,
        };
        const { ETag } = await s3.send(
          new UploadPartCommand({ ...upload, ...body, PartNumber: index + 1 }),
          options,
        );
        parts.push({ ETag, PartNumber: index + 1 });
        bytes += block.length;
      }
      const whole = { ...object, UploadId: upload?.UploadId, MultipartUpload: { Parts: parts } };
      const completion = new CompleteMultipartUploadCommand(whole);
      await s3.send(completion, completionOptions).catch(async (error: unknown) => {
        // If a response is lost, the library repeats the request, and MinIO then no longer knows the finished upload.
        const stored = await s3.send(new HeadObjectCommand(object), options).catch(() => undefined);
        if (stored?.ContentLength !== bytes) throw error;
      });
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
    let request: GetObjectCommand["input"] = this.#object(name);
    for (let bytes = 0, breaks = 0; ; breaks++) {
      const { Body, ETag, ContentRange } = await s3.send(new GetObjectCommand(request), options);
      if (bytes > 0 && !ContentRange?.startsWith(`bytes ${bytes}-`))
        throw new Error("the connection broke during the download, and the server cannot resume it");
      try {
        for await (const chunk of Body as AsyncIterable<Uint8Array>) {
          bytes += chunk.length;
          yield chunk;
        }
        return;
      } catch (error) {
        if (breaks === RESUMPTIONS_MAX || getErrorCode((error as Error).cause) !== "ECONNRESET") throw error;
        request = { ...request, Range: `bytes=${bytes}-`, IfMatch: ETag };
      }
    }
  }

  async remove(name: string): Promise<void> {
    const s3 = await this.#open();
    await s3.send(new DeleteObjectCommand(this.#object(name)), this.#options).catch((error: Error) => {
      // Unlike Amazon, Google Cloud Storage reports a missing key, for example when the library repeats a request.
      if (error.name !== "NoSuchKey") throw error;
    });
  }

  async removeFolder(folder: string): Promise<void> {
    // Check each name, because a server that lists other files must not make us delete them.
    for await (const { name } of this.list(folder)) if (name.startsWith(folder)) await this.remove(name);
  }

  /** A bucket keeps the parts of an unfinished upload for good, and bills them, although no listing of files shows them. */
  async #abortAbandoned(s3: S3Client): Promise<void> {
    const listing = new ListMultipartUploadsCommand({ Bucket: this.#bucket, Prefix: this.#folder });
    const { Uploads = [] } = await s3.send(listing, this.#options);
    // Use the server's clock, so that a wrong one here cannot abort another machine's upload.
    const now = Date.now() + s3.config.systemClockOffset;
    for (const { Key = "", UploadId, Initiated } of Uploads) {
      const name = Key.slice(this.#folder.length);
      if (Key.startsWith(this.#folder) && OWN_NAME.test(name) && now - Number(Initiated) > ABANDONED_MS)
        await s3.send(new AbortMultipartUploadCommand({ ...this.#object(name), UploadId }), this.#options);
    }
  }

  #object(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#folder + name };
  }

  #open(): Promise<S3Client> {
    this.#client ??= openS3Client().catch((error: unknown) => {
      // Another program may have been rewriting an AWS file, so read it again next time.
      this.#client = undefined;
      throw error;
    });
    return this.#client;
  }
}

/**
 * Creates the client, configured as the AWS CLI would be.
 * @throws EnvironmentError that names the invalid setting or the unreadable file.
 */
async function openS3Client(): Promise<S3Client> {
  const settings = await readAwsSettings(process.env);
  const { profile, endpoint } = settings;
  const requestHandler = new AwsHttpHandler(settings.ca);
  let provider = findCredentials(settings, requestHandler);
  // Without `memoized`, the library would add a cache of its own, which keeps credentials that the bucket has rejected.
  const renewable = Object.assign((options?: object) => provider(options), { memoized: true });
  const client = new S3Client({
    profile,
    region: settings.region ?? (await findRegion(profile)),
    followRegionRedirects: true,
    ...(endpoint === undefined ? { ignoreConfiguredEndpointUrls: true } : { endpoint }),
    forcePathStyle: settings.isPathStyle,
    credentials: settings.keys ?? renewable,
    // Servers other than Amazon's rarely support the newer checksums.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    requestHandler,
  });
  client.middlewareStack.add(
    (send) => (args) =>
      send(args)
        .catch((error: Partial<S3ServiceException>) => {
          // The library never reads keys from a file again, and only renews other credentials by our clock. So look them
          // up anew, and repeat this one request, which saves the parts that have been uploaded.
          const isRejected = error.$metadata?.httpStatusCode === 403 || STALE_TOKEN.test(error.name ?? "");
          if (!isRejected || settings.keys !== undefined) throw error;
          provider = findCredentials(settings, requestHandler);
          return send(args);
        })
        .catch((error: unknown) => Promise.reject(explainResponse(error, settings))),
    { step: "initialize" },
  );
  return client;
}

/** Adds advice to the library's error if the server wants another addressing style, or is not an S3 server at all. */
function explainResponse(cause: unknown, { isPathStyle, files }: AwsSettings): unknown {
  const { name, message, $metadata } = cause as Partial<S3ServiceException>;
  const status = $metadata?.httpStatusCode;
  if (status === undefined) return cause;
  if (isPathStyle && /virtual.?host|PathStyle/i.test(`${name} ${message}`))
    return new EnvironmentError("backup_failed", getErrorMessage(cause), {
      advice: `set addressing_style = virtual under "s3 =" in ${files[0]}`,
      cause,
    });
  if (!/^Unknown(Error)?$|Deserialization error/.test(message ?? "")) return cause;
  return new EnvironmentError(
    "backup_failed",
    `the response, with status ${status}, is not from an S3 server`,
    {
      advice: "check the endpoint and its port, and any proxy",
      cause,
    },
  );
}

/**
 * Asks the instance metadata service for the region. The fallback is safe, because most other servers accept any
 * region, and AWS redirects to the right one.
 */
function findRegion(profile: string): Promise<string> {
  return guardMetadataRequests(() => new S3Client({ profile }).config.region()).catch(() => "us-east-1");
}

function findCredentials(
  { profile, files: [configFilepath, filepath] }: AwsSettings,
  requestHandler: AwsHttpHandler,
): (options?: object) => ReturnType<ReturnType<typeof defaultProvider>> {
  // The library's SSO client does not inherit the handler of the S3 client.
  const clientConfig = { requestHandler };
  const provider = defaultProvider({ profile, configFilepath, filepath, ignoreCache: true, clientConfig });
  return (options) =>
    guardMetadataRequests(() => provider(options)).catch((cause: unknown) => {
      if (!getErrorMessage(cause).includes("from any providers")) throw cause;
      throw new EnvironmentError(
        "backup_failed",
        `found no credentials in ${configFilepath}, ${filepath} or the machine's metadata`,
        { advice: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", cause },
      );
    });
}
