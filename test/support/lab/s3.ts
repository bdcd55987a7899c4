/** A real S3 server: SeaweedFS, from `.ci/install`. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { getFreePort } from "../ports.ts";
import { findProgram } from "./binaries.ts";
import { eventually } from "./eventually.ts";
import type { Lab, Place } from "./lab.ts";
import type { Program } from "./program.ts";

export const seaweedfs = findProgram("weed");

const ACCESS_KEY = "test-access-key";
const SECRET_KEY = "test-secret-key";

export interface S3Server {
  /** `s3://backups`, an empty bucket. */
  readonly bucket: string;
  /** The variables that a client needs. */
  readonly env: { AWS_ENDPOINT_URL: string; AWS_ACCESS_KEY_ID: string; AWS_SECRET_ACCESS_KEY: string };
  readonly program: Program;
  /** Sends a signed request with curl. @returns the body. */
  readonly send: (method: string, path: string, ...curlFlags: string[]) => Promise<string>;
}

export interface S3Options {
  /** An address of `place`, at which clients reach the server. */
  readonly host?: string;
  readonly place?: Place;
  /** More flags for SeaweedFS. */
  readonly flags?: readonly string[];
}

/** Resolves once the bucket accepts writes. */
export async function startS3(
  lab: Lab,
  weed: string,
  { host = "127.0.0.1", place, flags: ownFlags = [] }: S3Options = {},
): Promise<S3Server> {
  const dir = mkdtempSync(join(lab.dir, "s3-"));
  const credentials = [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }];
  const identity = { name: "test", credentials, actions: ["Admin", "Read", "Write", "List"] };
  writeFileSync(join(dir, "s3.json"), JSON.stringify({ identities: [identity] }));
  const port = await getFreePort();
  const flags = [`-dir=${dir}`, "-ip=127.0.0.1", "-master.peers=none", "-master.telemetry=false"];
  flags.push("-master.volumeSizeLimitMB=1000", "-volume.max=100", "-volume.minFreeSpace=0");
  flags.push("-s3", `-s3.config=${dir}/s3.json`, `-s3.ip.bind=${host}`, "-s3.port.iceberg=0");
  flags.push(`-s3.localSocket=${dir}/s3.sock`, `-filer.localSocket=${dir}/filer.sock`);
  for (const part of ["master", "volume", "filer", "s3"]) {
    const grpc = await getFreePort();
    flags.push(`-${part}.port=${part === "s3" ? port : await getFreePort()}`, `-${part}.port.grpc=${grpc}`);
    // No flag moves this socket.
    lab.onClose(() => rmSync(`/tmp/seaweedfs-${part}-grpc-${grpc}.sock`, { force: true }));
  }
  const program = lab.start("SeaweedFS", weed, ["server", ...flags, ...ownFlags], {
    place,
    env: { TMPDIR: dir },
  });

  const url = `http://${host}:${port}`;
  const curl = [
    "-fsS",
    "--noproxy",
    "*",
    "--aws-sigv4",
    "aws:amz:us-east-1:s3",
    "-u",
    `${ACCESS_KEY}:${SECRET_KEY}`,
  ];
  const send = (method: string, path: string, ...more: string[]): Promise<string> =>
    lab.ok(
      "curl",
      [...curl, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X", method, url + path, ...more],
      { place },
    );
  await program.waitForOutput(/Start Seaweed S3 API Server/);
  await eventually("the bucket accepts a write", async () => {
    await send("PUT", "/backups").catch(() => undefined);
    return send("PUT", "/backups/probe", "--data-binary", "probe");
  });
  await send("DELETE", "/backups/probe");
  const env = { AWS_ENDPOINT_URL: url, AWS_ACCESS_KEY_ID: ACCESS_KEY, AWS_SECRET_ACCESS_KEY: SECRET_KEY };
  return { bucket: "s3://backups", env, program, send };
}
