/** quorate and the AWS CLI get the same files and variables, and must reach the same bucket by the same route. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { startRecordingProxy } from "#test/support/recording-proxy.ts";
import { startSecureS3, type Variables } from "./secure-s3.ts";

/** An `aws` on the PATH may be too old to know `endpoint_url`. */
const awsCli = findProgram("aws", [join(import.meta.dirname, "../../../../.cache/conda/bin")]);

test("the settings of the AWS CLI work for quorate, with a private CA and behind a proxy", async (context) => {
  const [lab, [weed, aws]] = openLab(context, requireBoth(seaweedfs, awsCli));
  const { env, tls, tlsPort, backUp } = await startSecureS3(lab, weed);
  const proxy = await startRecordingProxy();
  const { AWS_ENDPOINT_URL: plainUrl, ...keys } = env;
  const plainHost = `s3.test:${new URL(plainUrl).port}`;
  const secureHost = `s3.test:${tlsPort}`;

  const credentials = `aws_access_key_id = ${keys.AWS_ACCESS_KEY_ID}\naws_secret_access_key = ${keys.AWS_SECRET_ACCESS_KEY}`;
  mkdirSync(join(lab.dir, ".aws"));
  writeFileSync(join(lab.dir, ".aws/credentials"), `[default]\n${credentials}\n[virtual]\n${credentials}\n`);
  writeFileSync(
    join(lab.dir, ".aws/config"),
    `[default]
region = eu-west-1
endpoint_url = https://127.0.0.1:${tlsPort}
ca_bundle = ${tls.ca}

[profile virtual]
region = eu-west-1
endpoint_url = https://wrong.test
services = store
ca_bundle = ${tls.ca}
s3 =
  addressing_style = virtual

[services store]
s3 =
  endpoint_url = https://${secureHost}

[profile stale]
region = eu-west-1
endpoint_url = http://${plainHost}
aws_access_key_id = revoked
aws_secret_access_key = revoked
`,
  );
  writeFileSync(
    join(lab.dir, "other"),
    `[default]\nregion = eu-west-1\nendpoint_url = https://${secureHost}\n`,
  );

  const cases: Record<string, [variables: Variables, proxiedHosts: string[]]> = {
    default: [{}, []],
    virtual: [{ AWS_PROFILE: "virtual", HTTPS_PROXY: proxy.url }, [`backups.${secureHost}`]],
    stale: [{ AWS_PROFILE: "stale", ...keys, http_proxy: proxy.url }, [plainHost]],
    other: [{ AWS_CONFIG_FILE: "other", AWS_CA_BUNDLE: tls.ca, https_proxy: proxy.url }, [secureHost]],
    variable: [{ AWS_ENDPOINT_URL: `https://${secureHost}`, HTTPS_PROXY: proxy.url }, [secureHost]],
  };
  const takeHosts = (): unknown[] => [...new Set(proxy.requests.splice(0).map((line) => line.split(" ")[1]))];
  for (const [name, [variables, hosts]] of Object.entries(cases)) {
    const saved = await backUp(name, variables);
    expect(saved.code, `${name}: ${saved.output}`).toBe(0);
    expect(takeHosts(), `quorate with ${name}`).toEqual(hosts);
    const listing = await lab.ok(aws, ["s3", "ls", `s3://backups/${name}/`], {
      env: { HOME: lab.dir, ...variables },
    });
    expect(listing).toContain(/ as (\S+):/.exec(saved.output)?.[1]);
    expect(takeHosts(), `aws with ${name}`).toEqual(hosts);
  }
});
