/** A member with a bucket that is hostile, or that forbids deleting. */
import { randomBytes } from "node:crypto";
import type { RequestListener } from "node:http";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createEncryptedFormat } from "#backup/backup-format.ts";
import { openDestination } from "#backup/backup-store.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, startMember } from "#test/support/lab/etcd.ts";
import { withAgent, withAgentAndNode } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { seaweedfs, startS3 } from "#test/support/lab/s3.ts";
import { flood, serve, stubAwsVariables, trickle } from "#test/unit/backup/s3/fake-aws.ts";

const TOO_LONG = "the response is longer than 4194304 bytes";

test("--backup-keep all needs no permission to delete", async (context) => {
  const [lab, [weed, etcd]] = openLab(context, requireBoth(seaweedfs, etcd35));
  const [service, s3] = await Promise.all([Quorate.start(lab), startS3(lab, weed)]);
  const denial = {
    Effect: "Deny",
    Principal: "*",
    Action: "s3:DeleteObject",
    Resource: "arn:aws:s3:::backups/*",
  };
  const policy = JSON.stringify({ Version: "2012-10-17", Statement: [denial] });
  await s3.send("PUT", "/backups?policy=", "-H", "Content-Type: application/json", "--data-binary", policy);
  // Allow the default number of attempts, because SeaweedFS sometimes fails a part with an internal error.
  stubAwsVariables({ ...s3.env, AWS_MAX_ATTEMPTS: "3" });
  const bucket = await openDestination(s3.bucket);
  await bucket.put("in-parts", [Buffer.alloc(17 * 1024 * 1024)]);
  await expect(bucket.remove("in-parts")).rejects.toThrow("Access Denied");

  const joinUrl = await service.newSignedToken(1);
  const env = {
    QUORATE_BACKUP_TO: s3.bucket,
    QUORATE_BACKUP_INTERVAL: "6s",
    QUORATE_BACKUP_PIECE_INTERVAL: "1s",
    QUORATE_BACKUP_KEEP: "all",
  };
  const { program, clientUrl } = await startMember(lab, withAgent(etcd, joinUrl), {
    name: "a",
    flags: [],
    env,
  });
  await program.waitForOutput(/saved a backup/);
  await etcdctl(lab, etcd, [clientUrl], "3", "put", "key", "in a piece");
  await program.waitForOutput(/(saved a backup.*){3}/s);
  expect(program.output).not.toMatch(/the backup failed|Access Denied/);
  const listing = await lab.ok(QUORATE, [
    "backup",
    "list",
    "--backup-from",
    s3.bucket,
    "--join-url",
    joinUrl,
  ]);
  expect(listing.match(/^20\d\d-/gm)?.length).toBeGreaterThanOrEqual(3);
  expect(listing, "a backup whose pieces reach revision 2").toMatch(/ 1 +20\S+Z +2$/m);
});

test("an endless listing fails the backup and the commands, and the member keeps taking writes", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const joinUrl = await (await Quorate.start(lab)).newSignedToken(1);
  stubAwsVariables({ AWS_ENDPOINT_URL: await serve((_, response) => flood(response)) });
  const env = { QUORATE_BACKUP_TO: "s3://backups", QUORATE_BACKUP_INTERVAL: "2s" };
  const { program, clientUrl } = await startMember(lab, withAgentAndNode(etcd, joinUrl), {
    name: "a",
    flags: [],
    env,
  });
  const failure = `the backup failed.*${TOO_LONG}`;
  await program.waitForOutput(new RegExp(failure));
  do expect(await etcdctl(lab, etcd, [clientUrl], "3", "put", "key", "value")).toBe("OK");
  while ((program.output.match(new RegExp(failure, "g"))?.length ?? 0) < 2);

  const listed = await lab.run(QUORATE, [
    "backup",
    "list",
    "--backup-from",
    "s3://backups",
    "--join-url",
    joinUrl,
  ]);
  expect(listed).toMatchObject({ code: 1, output: expect.stringContaining(TOO_LONG) as string });
});

test("an agent that is stopped during a large backup aborts its upload", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const joinUrl = await (await Quorate.start(lab)).newSignedToken(1);
  const stalled = Promise.withResolvers<void>();
  const aborted: string[] = [];
  const endpoint = await serve((request, response) => {
    const query = new URL(request.url ?? "", "http://s3").searchParams;
    if (query.has("partNumber")) return stalled.resolve();
    if (request.method === "DELETE") aborted.push(...query.getAll("uploadId"));
    request.resume().once("end", () => response.end("<Result><UploadId>u</UploadId></Result>"));
  });
  stubAwsVariables({ AWS_ENDPOINT_URL: endpoint });
  const env = { QUORATE_BACKUP_TO: "s3://backups", QUORATE_BACKUP_INTERVAL: "2s" };
  const { program, clientUrl } = await startMember(lab, withAgent(etcd, joinUrl), {
    name: "a",
    flags: [],
    env,
  });
  await program.waitForOutput(/the backup failed/);
  for (let key = 0; key < 14; key++) {
    const body = JSON.stringify({ key: btoa(`${key}`), value: randomBytes(1_400_000).toString("base64") });
    expect((await fetch(`${clientUrl}/v3/kv/put`, { method: "POST", body })).status).toBe(200);
  }
  await stalled.promise;
  await program.stop();
  expect(aborted).toEqual(["u"]);
});

test("quorate registry backup gives up on every kind of endless response", async (context) => {
  const [lab] = openLab(context, etcd35);
  const secret = randomBytes(32).toString("hex");
  const info = { time: 0, clusterId: "0", generation: 0, revision: 0, lastEntry: { term: 0, index: 0 } };
  const name = createEncryptedFormat(new TokenKey(secret), "discovery").formatName(info);
  const toPage = (content: string): string => `<ListBucketResult>${content}</ListBucketResult>`;
  const fetchFrom = async (listener: RequestListener, variables = {}): Promise<string> => {
    stubAwsVariables({ AWS_ENDPOINT_URL: await serve(listener), QUORATE_SECRET: secret, ...variables });
    const args = ["registry", "backup", "--backup-from", "s3://backups", join(lab.dir, "registry.db")];
    const { code, output } = await lab.run(QUORATE, args);
    expect(code, `it printed: ${output}`).not.toBe(0);
    return output;
  };

  const page = toPage(`<IsTruncated>true</IsTruncated><Prefix>${"a".repeat(4_000_000)}</Prefix>`);
  expect(await fetchFrom((_, response) => response.end(page))).toContain("the listing is longer than");

  const endlessObject: RequestListener = ({ url = "" }, response) => {
    if (url.includes(name)) flood(response);
    else response.end(toPage(`<Contents><Key>${name}</Key><Size>1</Size></Contents>`));
  };
  expect(await fetchFrom(endlessObject)).toContain("is damaged");
  // Without a secret, quorate could not tell this response from a real backup until the disk was full.
  expect(await fetchFrom(endlessObject, { QUORATE_SECRET: "" })).toContain("must be encrypted");

  const metadata = {
    AWS_ACCESS_KEY_ID: "",
    AWS_EC2_METADATA_SERVICE_ENDPOINT: await serve((_, response) => trickle(response)),
  };
  expect(await fetchFrom(endlessObject, metadata)).toMatch(/metadata service .* took more than 5 s/);
});
