/** A SeaweedFS bucket that the machines reach through a proxy, which fails on demand. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Variables } from "#test/support/lab/fleet/host.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import { startS3 } from "#test/support/lab/s3.ts";

export const BUCKET_FAULTS = ["down", "500", "hangs"] as const;
export type BucketFault = (typeof BUCKET_FAULTS)[number];

const PROXY_URL = `http://${CLIENT_ADDRESS}:9000`;

export interface FailingBucket {
  readonly location: string;
  readonly env: Variables;
  readonly proxy: Program;
  readonly setFault: (fault: BucketFault | "none") => Promise<void>;
}

export async function startFailingBucket(lab: Lab, weed: string, hub: Place): Promise<FailingBucket> {
  const s3 = await startS3(lab, weed, { place: hub });
  const faultFile = join(lab.dir, "bucket-fault");
  writeFileSync(faultFile, "none");
  const program = join(import.meta.dirname, "bucket-proxy-program.ts");
  const args = [program, PROXY_URL, s3.env.AWS_ENDPOINT_URL, faultFile];
  const proxy = lab.start("bucket proxy", process.execPath, args, { place: hub });
  await proxy.waitForOutput(/fault: none/);
  return {
    location: `${s3.bucket}/soak`,
    env: { ...s3.env, AWS_ENDPOINT_URL: PROXY_URL },
    proxy,
    async setFault(fault) {
      const mark = proxy.mark();
      writeFileSync(faultFile, fault);
      proxy.kill("SIGUSR2");
      await proxy.waitForOutput(new RegExp(`fault: ${fault}`), mark);
    },
  };
}
