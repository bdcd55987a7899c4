/** Hostile servers against the real S3 library. */
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { join } from "node:path";
import { HttpRequest } from "@smithy/core/protocols";
import { expect, test } from "vitest";
import { openDestination } from "#backup/backup-store.ts";
import type { Destination } from "#backup/destination.ts";
import { type AwsCallOptions, AwsHttpHandler } from "#backup/s3/aws-http-handler.ts";
import { startRecordingProxy } from "#test/support/recording-proxy.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { listenTcp } from "#test/unit/node/peer/support/serve.ts";
import { collectBytes } from "../memory-destination.ts";
import { flood, NO_KEYS, serve, stubAwsVariables, trickle } from "./fake-aws.ts";

const TOO_LONG = "the response is longer than 4194304 bytes";
/** The library sends `Expect: 100-continue` with a body of this size. */
const LARGE = Buffer.alloc(4 * 1024 * 1024);
const toTestHost = (url: string): string => url.replace("127.0.0.1", "aws.test");

async function openBucket(listener: RequestListener, variables = {}): Promise<Destination> {
  stubAwsVariables({ AWS_ENDPOINT_URL_S3: await serve(listener), ...variables });
  return openDestination("s3://bucket");
}

const list = (bucket: Destination): Promise<unknown> => bucket.list("")[Symbol.asyncIterator]().next();
const CALLS = {
  list,
  put: (bucket: Destination) => bucket.put("name", [Buffer.of(1)]),
  get: (bucket: Destination) => collectBytes(bucket.get("name")),
  remove: (bucket: Destination) => bucket.remove("name"),
};

test.for([
  ["list", 200],
  ["list", 500],
  ["put", 200],
  ["get", 404],
  ["remove", 200],
] as const)("%s fails if a bucket's response with status %i has no end", async ([call, status]) => {
  const bucket = await openBucket((_, response) => flood(response, status));
  await expect(CALLS[call](bucket)).rejects.toThrow(TOO_LONG);
});

test.for([
  [502, "<html><body>Bad gateway</body></html>", "with status 502, is not from an S3 server"],
  [200, "Welcome", "with status 200, is not from an S3 server"],
  [
    403,
    "<Error><Code>Forbidden</Code><Message>Use the virtual hosted style.</Message></Error>",
    "set addressing_style = virtual",
  ],
] as const)(
  "a bucket's response with status %i and the body %j is explained",
  async ([status, body, message]) => {
    const bucket = await openBucket((_, response) => response.writeHead(status).end(body));
    await expect(list(bucket)).rejects.toThrow(message);
  },
);

test("a request to a bucket is repeated after its connection was reset", async () => {
  let count = 0;
  const bucket = await openBucket(
    (request, response) => (++count === 1 ? request.destroy() : response.end()),
    {
      AWS_MAX_ATTEMPTS: "2",
    },
  );
  await bucket.remove("name");
  expect(count).toBe(2);
});

/** Sends a request through a handler whose timeout step is only 100 ms, and reads the whole response. */
async function fetchQuickly(listener: RequestListener, options: AwsCallOptions): Promise<Buffer> {
  const { hostname, port } = new URL(await serve(listener));
  const request = new HttpRequest({ protocol: "http:", hostname, port: Number(port) });
  const { response } = await new AwsHttpHandler(undefined, 100).handle(request, options);
  return collectBytes(response.body as AsyncIterable<Uint8Array>);
}

test("an endless download fails at its size limit", async () => {
  const download = fetchQuickly((_, response) => flood(response), { downloadBytesMax: 1000, steps: 100 });
  await expect(download).rejects.toThrow("the download failed: it is longer than 1000 bytes");
});

test("a download that trickles fails", async () => {
  const download = fetchQuickly((_, response) => trickle(response), { downloadBytesMax: 1e9, steps: 100 });
  await expect(download).rejects.toThrow("less than 1048576 bytes arrived in 0.1 s");
});

test("any other response fails if it trickles, or never begins", async () => {
  await expect(fetchQuickly((_, response) => trickle(response), {})).rejects.toThrow(/ 0.1 s$/);
  await expect(fetchQuickly(() => undefined, { steps: 100 })).rejects.toThrow("100 ms of inactivity");
});

test("a response that switches protocols fails", async () => {
  const upgrade = "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: other\r\n\r\n";
  await expect(fetchQuickly(({ socket }) => socket.write(upgrade), {})).rejects.toThrow(/ 0.1 s$/);
});

test("a large upload that the bucket rejects at once is not sent, and fails with the bucket's reason", async () => {
  const reason = "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>";
  const received = Promise.withResolvers<number>();
  const { port } = await listenTcp((socket) => {
    socket.once("data", () => socket.end(`HTTP/1.1 403 Forbidden\r\nConnection: close\r\n\r\n${reason}`));
    socket.once("close", () => received.resolve(socket.bytesRead));
  });
  stubAwsVariables({ AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${port}` });
  const bucket = await openDestination("s3://bucket");
  await expect(bucket.put("name", [LARGE])).rejects.toThrow("Access Denied");
  expect(await received.promise).toBeLessThan(16 * 1024);
});

test("a large upload arrives completely", async () => {
  let bytes = 0;
  const bucket = await openBucket((request, response) =>
    request.on("data", (chunk: Buffer) => (bytes += chunk.length)).on("end", () => response.end()),
  );
  await bucket.put("name", [LARGE]);
  expect(bytes).toBe(LARGE.length);
});

test.for(["AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_CONTAINER_CREDENTIALS_FULL_URI"])(
  "an endless response with credentials from %s fails",
  async (variable) => {
    const bucket = await openBucket((_, response) => response.end(), {
      ...NO_KEYS,
      [variable]: await serve((_, response) => flood(response)),
    });
    await expect(list(bucket)).rejects.toThrow(
      "the metadata service at 127.0.0.1 is longer than 65536 bytes",
    );
  },
);

test("without any credentials, the error says where quorate has looked", async () => {
  const bucket = await openBucket(() => undefined, { ...NO_KEYS, AWS_EC2_METADATA_DISABLED: "true" });
  await expect(list(bucket)).rejects.toThrow("found no credentials in /dev/null");
});

const PROFILES = `
[profile role]
role_arn = arn:aws:iam::123456789012:role/backup
source_profile = keys
[profile keys]
aws_access_key_id = key
aws_secret_access_key = secret
[profile identity]
role_arn = arn:aws:iam::123456789012:role/backup
web_identity_token_file = ${import.meta.filename}
[profile sso]
sso_start_url = https://start.test
sso_region = us-east-1
sso_account_id = 123456789012
sso_role_name = backup
`;

/** Opens a bucket whose credentials come from `listener`, which only the proxy can reach. */
async function openWithProfile(profile: string, listener: RequestListener, bucket: RequestListener) {
  const home = createTemporaryFolder();
  const cache = join(home, ".aws/sso/cache");
  mkdirSync(cache, { recursive: true });
  writeFileSync(join(home, "config"), PROFILES);
  writeFileSync(
    join(cache, `${createHash("sha1").update("https://start.test").digest("hex")}.json`),
    JSON.stringify({ accessToken: "token", expiresAt: "2999-01-01T00:00:00Z" }),
  );
  return openBucket(bucket, {
    ...NO_KEYS,
    HOME: home,
    AWS_CONFIG_FILE: join(home, "config"),
    AWS_PROFILE: profile,
    AWS_ENDPOINT_URL: toTestHost(await serve(listener)),
    http_proxy: (await startRecordingProxy()).url,
  });
}

test.for(["role", "identity", "sso"])(
  "the profile %s gets its credentials through the proxy, and with a limit",
  async (profile) => {
    const bucket = await openWithProfile(
      profile,
      (_, response) => flood(response),
      () => undefined,
    );
    await expect(list(bucket)).rejects.toThrow(new RegExp(`aws.test:\\d+ through the proxy .*${TOO_LONG}`));
  },
);

test("a request to a bucket is signed with the credentials of the assumed role", async () => {
  const credentials =
    "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>assumed</AccessKeyId>" +
    "<SecretAccessKey>secret</SecretAccessKey><SessionToken>session</SessionToken>" +
    "<Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>";
  let authorization: string | undefined;
  const bucket = await openWithProfile(
    "role",
    (_, response) => response.end(credentials),
    ({ headers }, response) => {
      authorization = headers.authorization;
      response.end();
    },
  );
  await bucket.remove("name");
  expect(authorization).toContain("Credential=assumed/");
});

test("a proxy that rejects the password is named, and the password is not", async () => {
  const { url } = await startRecordingProxy();
  stubAwsVariables({ AWS_ENDPOINT_URL: "http://s3.test", HTTP_PROXY: url.replace("p%40ss", "100%") });
  await expect(list(await openDestination("s3://bucket"))).rejects.toThrow(
    /^the request to http:\/\/s3.test through the proxy 127.0.0.1:\d+ failed: the proxy rejected the request: 407/,
  );
});
