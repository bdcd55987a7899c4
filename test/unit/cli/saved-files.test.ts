/** Each kind of file that people write for us, as Windows and other editors save it. */
import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { expect, test } from "vitest";
import { readAccessKey } from "#cli/support/service-flags.ts";
import { KeyFile } from "#discovery/access/key-file.ts";
import { parseAccountBinding } from "#discovery/config/account-binding.ts";
import { readSecretFile } from "#discovery-api/client/signed/read-secret-file.ts";
import { readNodeConfig } from "#etcd-core/config/read-node-config.ts";
import { createLogger } from "#lib/log/logger.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const KEY = "0123456789abcdef";
const logger = createLogger("fatal");

function readName(file: string): unknown {
  const command = readNodeConfig(["--config-file", file], {}, logger);
  return command.type === "run" && command.config.name;
}

function save(content: string | Buffer): string {
  const file = join(createTemporaryFolder(), "file");
  writeFileSync(file, content);
  return file;
}

const toWindows = (text: string): string => `\ufeff${text.replaceAll("\n", "\r\n")}`;

test.for<[string, string, (file: string) => unknown, string]>([
  ["--config-file", "# a\nname: é\ndata-dir: d\n", readName, "é"],
  ["--new-key", `# é\nops ${KEY}\n`, (file) => new KeyFile(file, logger).findKeyName(KEY), "ops"],
  ["--access-key-file", `ops ${KEY}\n`, readAccessKey, KEY],
  ["--secret-file", `${KEY}\n`, readSecretFile, KEY],
  [
    "--acme-eab-hmac-key-file",
    `${KEY}\n`,
    (file) => parseAccountBinding({ acmeEabKid: "a", acmeEabHmacKeyFile: file }, {})?.readHmacKey(),
    KEY,
  ],
])(
  "%s may have a byte order mark and any line ending, and its error names UTF-16",
  ([, text, read, expected]) => {
    expect(read(save(toWindows(text)))).toBe(expected);
    expect(read(save(text.replaceAll("\n", "\r")))).toBe(expected);
    expect(() => read(save(Buffer.from(toWindows(text), "utf16le")))).toThrow(
      "save it as UTF-8, and not as UTF-16",
    );
  },
);

test.for(["name: a\n---\n", "---\nname: a\n...\n", "name: a\n---\nname: b\n"])(
  "only the first document of %j counts, as in etcd",
  (text) => {
    expect(readName(save(text))).toBe("a");
  },
);

test.for<[string, (caFile: string) => unknown]>([
  ["a cluster", (caFile) => openTlsFiles({ ...NO_TLS, caFile })],
  ["the discovery service", (caFile) => HttpClient.fromFiles({ ...NO_TLS, caFile })],
])("the CA of %s must be in PEM, from any editor", ([, open]) => {
  const [pem = ""] = rootCertificates;
  expect(() => open(save(toWindows(`${pem}\n`)))).not.toThrow();
  for (const content of [new X509Certificate(pem).raw, Buffer.from(toWindows(pem), "utf16le")])
    expect(() => open(save(content))).toThrow(/found no line with -----BEGIN; convert DER .* UTF-16/);
});
