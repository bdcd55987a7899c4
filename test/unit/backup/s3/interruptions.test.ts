/**
 * A bucket that fails between two steps, and credentials that expire. The mock follows the S3 API reference (multipart
 * uploads, ranges, and the list of error codes) and, for credentials, the AWS SDKs and Tools Reference Guide.
 */
import { writeFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { openDestination } from "#backup/backup-store.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { collectBytes } from "../memory-destination.ts";
import { NO_KEYS, serve, stubAwsVariables } from "./fake-aws.ts";

const TWO_PARTS = [Buffer.alloc(16 * 1024 * 1024), Buffer.of(1)];
const UPLOAD = ["GET uploads", "POST uploads", "PUT 1", "PUT 2", "POST u"];

/** Returns undefined for the ordinary response. A step is the method, and the part's number or the upload's ID. */
type Intercept = (step: string, response: ServerResponse, request: IncomingMessage) => unknown;

async function openBucket(intercept: Intercept, variables: Record<string, string> = {}) {
  const steps: string[] = [];
  const endpoint = await serve((request, response) => {
    const query = new URL(request.url ?? "", "http://s3").searchParams;
    const detail = query.has("uploads")
      ? "uploads"
      : (query.get("partNumber") ?? query.get("uploadId") ?? "");
    const step = `${request.method} ${detail}`.trim();
    steps.push(step);
    void buffer(request).then(
      () => intercept(step, response, request) ?? response.end("<Result><UploadId>u</UploadId></Result>"),
    );
  });
  stubAwsVariables({
    AWS_ENDPOINT_URL: endpoint,
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_MAX_ATTEMPTS: "2",
    ...variables,
  });
  return { bucket: await openDestination("s3://bucket/a"), steps };
}

const fail = (response: ServerResponse, status: number, code: string): unknown =>
  response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${code}</Message></Error>`);

test("a deletion succeeds if the key is gone, as Google Cloud Storage reports it, but not if the bucket is", async () => {
  const codes = ["NoSuchKey", "NoSuchBucket"];
  const { bucket } = await openBucket((_, response) => fail(response, 404, codes.shift() ?? ""));
  await bucket.remove("name");
  await expect(bucket.remove("name")).rejects.toThrow("NoSuchBucket");
});

test("a large upload first aborts our uploads that are a day old by the bucket's clock", async () => {
  const now = new Date("2020-01-03");
  const listing = [
    ["a/cluster-1.backup", "old", "2020-01-01"],
    ["a/pieces-1/20200101T000000Z-1/2", "piece", "2020-01-01"],
    ["a/cluster-2.backup", "running", "2020-01-02T12:00:00"],
    ["a/video.mp4", "foreign", "2020-01-01"],
    ["b/cluster-1.backup", "elsewhere", "2020-01-01"],
  ].map(
    ([key, id, time = ""]) =>
      `<Upload><Key>${key}</Key><UploadId>${id}</UploadId><Initiated>${new Date(time).toISOString()}</Initiated></Upload>`,
  );
  const { bucket, steps } = await openBucket((step, response) =>
    step === "GET uploads"
      ? response.setHeader("Date", now.toUTCString()).end(`<Result>${listing.join("")}</Result>`)
      : undefined,
  );
  await bucket.put("name", TWO_PARTS);
  expect(steps).toEqual(UPLOAD.toSpliced(1, 0, "DELETE old", "DELETE piece"));
});

test("a large upload needs no permission to list uploads", async () => {
  const { bucket, steps } = await openBucket((step, response) =>
    step === "GET uploads" ? fail(response, 403, "AccessDenied") : undefined,
  );
  await bucket.put("name", TWO_PARTS);
  expect(steps).toEqual(UPLOAD);
});

test.for(UPLOAD)("an upload goes on after the response to %s is lost", async (lost) => {
  const { bucket, steps } = await openBucket((step, response) => {
    if (step === lost && steps.indexOf(step) === steps.length - 1) return response.destroy();
    // MinIO forgets an upload once it is complete: https://github.com/minio/minio/issues/13318
    if (step === lost && step === "POST u") return fail(response, 404, "NoSuchUpload");
    return step === "HEAD" ? response.setHeader("Content-Length", 16 * 1024 * 1024 + 1).end() : undefined;
  });
  await bucket.put("name", TWO_PARTS);
  expect(steps.filter((step) => step !== "HEAD")).toEqual(UPLOAD.toSpliced(UPLOAD.indexOf(lost), 0, lost));
});

test("an upload that the bucket has really lost fails", async () => {
  const { bucket } = await openBucket((step, response) =>
    ["POST u", "HEAD"].includes(step) ? fail(response, 404, "NoSuchUpload") : undefined,
  );
  await expect(bucket.put("name", TWO_PARTS)).rejects.toThrow("NoSuchUpload");
});

test.for([true, false])(
  "a broken download goes on where it was, or fails (ranges: %s)",
  async (hasRanges) => {
    const { bucket } = await openBucket((_, response, { headers }) => {
      if (headers.range === undefined)
        return response
          .writeHead(200, { "Content-Length": 4, ETag: "e" })
          .write("ab", () => response.socket?.end());
      if (!hasRanges || headers.range !== "bytes=2-" || headers["if-match"] !== "e")
        return response.end("abcd");
      return response.writeHead(206, { "Content-Range": "bytes 2-3/4" }).end("cd");
    });
    expect(await collectBytes(bucket.get("name")).then(String, String)).toMatch(
      hasRanges ? /^abcd$/ : /cannot resume/,
    );
  },
);

test("the request after a failed one is not sent before the bucket's Retry-After", async () => {
  const times: number[] = [];
  const { bucket } = await openBucket(
    (_, response) =>
      times.push(Date.now()) === 1 ? fail(response.setHeader("Retry-After", 1), 503, "SlowDown") : undefined,
    { AWS_MAX_ATTEMPTS: "1" },
  );
  await expect(bucket.remove("name")).rejects.toThrow("SlowDown");
  await bucket.remove("name");
  expect((times[1] ?? 0) - (times[0] ?? 0)).toBeGreaterThan(900);
});

/** Serves credentials as STS, a container's agent or the instance metadata service does. They never look expired. */
function serveCredentials(getKey: () => string): Promise<string> {
  return serve(({ method, url = "" }, response) => {
    const fields = { AccessKeyId: getKey(), SecretAccessKey: "secret", Expiration: "2999-01-01T00:00:00Z" };
    const xml = Object.entries({ ...fields, SessionToken: "token" }).map(
      ([name, value]) => `<${name}>${value}</${name}>`,
    );
    if (method === "POST")
      response.end(
        `<Response><AssumeRoleWithWebIdentityResult><Credentials>${xml.join("")}</Credentials></AssumeRoleWithWebIdentityResult></Response>`,
      );
    else if (/(token|security-credentials\/)$/.test(url)) response.end("name");
    else response.end(JSON.stringify({ ...fields, Token: "token" }));
  });
}

const SOURCES: Record<string, (url: string, file: string) => Record<string, string>> = {
  "a rewritten file": (_, file) => ({ AWS_SHARED_CREDENTIALS_FILE: file }),
  "a web identity": (url) => ({
    AWS_ENDPOINT_URL_STS: url,
    AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/backup",
    AWS_WEB_IDENTITY_TOKEN_FILE: import.meta.filename,
  }),
  "a container": (url) => ({ AWS_CONTAINER_CREDENTIALS_FULL_URI: url }),
  "an instance": (url) => ({ AWS_EC2_METADATA_SERVICE_ENDPOINT: url, AWS_EC2_METADATA_DISABLED: "false" }),
};

test.for([
  ...Object.keys(SOURCES).map((source) => [source, 400, "ExpiredToken"] as const),
  ["a rewritten file", 403, "InvalidAccessKeyId"] as const,
])("an upload keeps its parts when the credentials of %s get %i %s", async ([source, status, code]) => {
  const file = join(createTemporaryFolder(), "credentials");
  let key = "";
  const rotate = (next: string): void => {
    key = next;
    writeFileSync(file, `[default]\naws_access_key_id = ${key}\naws_secret_access_key = secret\n`);
  };
  rotate("first");
  const { bucket, steps } = await openBucket(
    (step, response, { headers }) => {
      if (!headers.authorization?.includes(`Credential=${key}/`)) return fail(response, status, code);
      return step === "PUT 1" ? rotate("second") : undefined;
    },
    { ...NO_KEYS, ...SOURCES[source]?.(await serveCredentials(() => key), file) },
  );
  await bucket.put("name", TWO_PARTS);
  expect(steps).toEqual(UPLOAD.toSpliced(3, 0, "PUT 2"));
});

test("an AWS file that was half written at the first request is read again", async () => {
  const file = join(createTemporaryFolder(), "credentials");
  writeFileSync(file, "[defa");
  const { bucket, steps } = await openBucket(() => undefined, { AWS_SHARED_CREDENTIALS_FILE: file });
  await expect(bucket.remove("name")).rejects.toThrow("line 1");
  writeFileSync(file, "[default]\n");
  await bucket.remove("name");
  expect(steps).toEqual(["DELETE"]);
});
