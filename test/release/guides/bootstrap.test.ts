/**
 * The first commands of the bootstrap guide must work with each current etcd and each kind of service.
 * pages.test.ts only types the page with the newest etcd and a service on a LAN.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd36, etcd37, requireFound } from "#test/support/lab/binaries.ts";
import { typeDocument } from "#test/support/lab/typist.ts";

const PAGE = readFileSync(join(import.meta.dirname, "../../../docs/bootstrap/token.md"), "utf8");
const ON_A_LAN = PAGE.slice(0, PAGE.indexOf("\n## Start etcd 3.5 or older\n"));

const SERVICE = "https://discovery.example.com";
const ENDPOINT = `${SERVICE}:443`;
const HTTPS_SETUP = `<!-- test: $ echo 127.0.0.1 discovery.example.com >> hosts
$ export CURL_CA_BUNDLE=$PWD/pki/ca.pem SSL_CERT_FILE=$PWD/pki/ca.pem
$ { quorate pki init && quorate pki server --name d --hosts discovery.example.com; } > pki.log 2>&1
$ SERVE_FLAGS='--listen-http https://127.0.0.1:443 --cert-file pki/d-server.pem --key-file pki/d-server.key'
$ SERVICE=${SERVICE} ENDPOINT=${ENDPOINT} -->
`;
const WITH_HTTPS =
  HTTPS_SETUP +
  ON_A_LAN.replace(/(?<=--discovery-endpoints )\S+/, ENDPOINT).replaceAll("http://10.0.1.5:8087", SERVICE);

test.for([
  ["etcd 3.6", "HTTPS on port 443", etcd36, WITH_HTTPS],
  ["etcd 3.7", "HTTPS on port 443", etcd37, WITH_HTTPS],
  ["etcd 3.6", "HTTP on port 8087", etcd36, ON_A_LAN],
  ["etcd 3.7", "HTTP on port 8087", etcd37, ON_A_LAN],
] as const)(
  "the guide's first command boots %s from a service with %s",
  async ([, , found, steps], context) => {
    const { etcd } = requireFound(context, found);
    expect(PAGE).toContain(`\`${ENDPOINT}\``);
    expect(await typeDocument(context, `<!-- test: $ NEWEST_ETCD=${etcd} -->\n${steps}`)).toBeUndefined();
  },
);
