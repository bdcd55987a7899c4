/** The same environment variables control trust and proxies for a bucket and for a discovery service. */
import { copyFileSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { makeAuthority } from "#test/support/certificates.ts";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { startMember } from "#test/support/lab/etcd.ts";
import { withAgent } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { startRecordingProxy } from "#test/support/recording-proxy.ts";
import { NO_KEYS, serve } from "#test/unit/backup/s3/fake-aws.ts";
import { startSecureS3, type Variables } from "./secure-s3.ts";

test("a bucket and a discovery service are trusted and proxied by the same variables", async (context) => {
  const [lab, weed] = openLab(context, seaweedfs);
  const { env, tls, tlsPort, backUp } = await startSecureS3(lab, weed);
  const servicePort = new URL((await Quorate.start(lab, { tls })).url).port;
  const folder = join(lab.dir, "authorities");
  mkdirSync(folder);
  copyFileSync(tls.ca, join(folder, "private.pem"));
  const { url: proxy } = await startRecordingProxy();
  const secureProxy = await startRecordingProxy({ cert: readFileSync(tls.cert), key: readFileSync(tls.key) });
  const trusted = { SSL_CERT_FILE: tls.ca };

  const cases: [variables: Variables, failure?: RegExp][] = [
    [{ HTTPS_PROXY: proxy }, /through the proxy .*signed by an unknown authority; (add its|pass the) CA/],
    [{ HTTPS_PROXY: proxy, ...trusted }],
    [{ https_proxy: proxy, SSL_CERT_DIR: folder }],
    [{ HTTPS_PROXY: proxy, NODE_EXTRA_CA_CERTS: tls.ca }],
    [{ HTTPS_PROXY: secureProxy.url, ...trusted }],
    [
      { HTTPS_PROXY: proxy.replace("p%40ss", "wrong"), ...trusted },
      /the proxy rejected the connection to \S+: 407/,
    ],
    [{ HTTPS_PROXY: "socks5://127.0.0.1:1" }, /HTTPS_PROXY is not the URL of an HTTP proxy/],
  ];
  for (const [variables, failure] of cases) {
    const endpoint = { AWS_ENDPOINT_URL: `https://s3.test:${tlsPort}`, AWS_REGION: "us-east-1" };
    const results = [
      await backUp("trust", { ...env, ...endpoint, ...variables }),
      await lab.run(QUORATE, ["new", `--server=https://discovery.test:${servicePort}`], { env: variables }),
    ];
    for (const { code, output } of results) {
      expect(code, `${JSON.stringify(variables)}: ${output}`).toBe(failure === undefined ? 0 : 1);
      expect(output).toMatch(failure ?? /Registry saved|https:/);
    }
  }

  // A CA file replaces all other CAs.
  const other = makeAuthority().caFile;
  const endpoint = { AWS_ENDPOINT_URL: `https://127.0.0.1:${tlsPort}`, AWS_REGION: "us-east-1" };
  const stored = await backUp("trust", { ...env, ...endpoint, ...trusted, AWS_CA_BUNDLE: other });
  expect(stored.output).toMatch(/unknown authority; add its CA to the file in AWS_CA_BUNDLE/);
  const create = ["new", `--server=https://127.0.0.1:${servicePort}`, "--discovery-cacert", other];
  expect((await lab.run(QUORATE, create, { env: trusted })).output).toMatch(/unknown authority/);
});

test("an agent reaches its service and its bucket through a proxy, and its machine's credentials directly", async (context) => {
  const [lab, [weed, etcd]] = openLab(context, requireBoth(seaweedfs, etcd35));
  const { env, tls, tlsPort } = await startSecureS3(lab, weed);
  const service = await Quorate.start(lab, { tls });
  const joinUrl = (await service.newSignedToken(1)).replace("@127.0.0.1", "@discovery.test");
  const proxy = await startRecordingProxy();
  const role = JSON.stringify({
    AccessKeyId: env.AWS_ACCESS_KEY_ID,
    SecretAccessKey: env.AWS_SECRET_ACCESS_KEY,
    Token: "",
    Expiration: new Date(Date.now() + 86_400_000),
  });
  const metadata = await serve(({ url }, response) => response.end(url?.endsWith("/role") ? role : "role"));

  const { program } = await startMember(lab, withAgent(etcd, joinUrl), {
    name: "a",
    flags: [],
    env: {
      ...NO_KEYS,
      HOME: lab.dir,
      QUORATE_BACKUP_TO: "s3://backups/agent",
      QUORATE_BACKUP_INTERVAL: "2s",
      AWS_ENDPOINT_URL: `https://s3.test:${tlsPort}`,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: metadata,
      SSL_CERT_FILE: tls.ca,
      HTTP_PROXY: proxy.url,
      HTTPS_PROXY: proxy.url,
      // This makes Node send the S3 library's own requests to the proxy.
      NODE_USE_ENV_PROXY: "1",
    },
  });
  await program.waitForOutput(/saved a backup/);
  expect(new Set(proxy.requests)).toEqual(
    new Set([`CONNECT discovery.test:${new URL(service.url).port}`, `CONNECT s3.test:${tlsPort}`]),
  );
});
