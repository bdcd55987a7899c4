/** Certificates as other tools and people make them. Real etcd and etcdctl decide which ones must be trusted. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { expect, test } from "vitest";
import { dial } from "#net/client/dial.ts";
import { toDialTarget } from "#net/client/dial-target.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { chooseTrust } from "#net/pki/trust.ts";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";

const CA = ["basicConstraints=critical,CA:true", "keyUsage=keyCertSign"];
const SAN = "subjectAltName=IP:127.0.0.1";
const NO_KEY_IDS = ["authorityKeyIdentifier=none", "subjectKeyIdentifier=none"];
/** The test's own end of a connection must not be the one that objects. */
const LENIENT = { ciphers: "DEFAULT:@SECLEVEL=0", rejectUnauthorized: false };

interface Issued {
  readonly cert: string;
  readonly key: string;
}

interface Variant {
  /** The certificates in the CA file. */
  readonly trusted: readonly Issued[];
  /** The holder's certificate, and those that it sends along. */
  readonly chain: readonly [Issued, ...Issued[]];
}

async function makeVariants(lab: Lab): Promise<Record<string, Variant>> {
  let count = 0;
  async function issue(
    by: Issued | undefined,
    extensions: string[],
    subject = "",
    keyType = "ec",
  ): Promise<Issued> {
    const at = join(lab.dir, String(++count));
    const issued = { cert: `${at}.pem`, key: `${at}.key` };
    writeFileSync(`${at}.cnf`, `[req]\ndistinguished_name=dn\n[dn]\n[ext]\n${extensions.join("\n")}\n`);
    const request = `req -x509 -nodes -subj /CN=${subject || count} -extensions ext -newkey ${keyType}`.split(
      " ",
    );
    const curve = keyType === "ec" ? ["-pkeyopt", "ec_paramgen_curve:P-256"] : [];
    const files = ["-config", `${at}.cnf`, "-out", issued.cert, "-keyout", issued.key];
    const issuer = by ? ["-CA", by.cert, "-CAkey", by.key] : [];
    await lab.ok("openssl", [...request, ...curve, ...files, ...issuer]);
    return issued;
  }
  const [root, stranger] = [await issue(undefined, CA, "root"), await issue(undefined, CA)];
  const [middle, listed, sibling] = [
    await issue(root, CA),
    await issue(stranger, CA),
    await issue(stranger, CA),
  ];
  const [pinned, selfSigned] = [await issue(stranger, [SAN]), await issue(undefined, [SAN])];
  const weakRoot = await issue(undefined, CA, "", "rsa:1024");
  const twins = [await issue(undefined, CA, "twin"), await issue(undefined, CA, "twin")] as const;
  const below = async (
    by: Issued,
    more: string[] = [],
    subject = "",
    keyType?: string,
  ): Promise<Variant> => ({
    trusted: [by],
    chain: [await issue(by, [SAN, ...more], subject, keyType)],
  });
  return {
    "an ordinary one": await below(root),
    "a chain out of order": { trusted: [root], chain: [await issue(middle, [SAN]), root, middle] },
    "an intermediate CA without its root": await below(listed),
    "the certificate itself as the CA file": { trusted: [pinned], chain: [pinned] },
    "a self-signed one": { trusted: [selfSigned], chain: [selfSigned] },
    "RSA with 1,024 bits": await below(root, [], "", "rsa:1024"),
    "a CA with 1,024 bits": await below(weakRoot),
    "the second of two CAs with one name": { ...(await below(twins[1])), trusted: twins },
    "the same, without key identifiers": { ...(await below(twins[1], NO_KEY_IDS)), trusted: twins },
    "the CA's own name": await below(root, [], "root"),
    "the CA's own name, without key identifiers": await below(root, NO_KEY_IDS, "root"),
    "only the usage `any`": await below(root, ["extendedKeyUsage=anyExtendedKeyUsage"]),
    "a key usage without signing": await below(root, ["keyUsage=nonRepudiation"]),
    "only for email": await below(root, ["extendedKeyUsage=emailProtection"]),
    "an intermediate CA that is only for email": await below(
      await issue(stranger, [...CA, "extendedKeyUsage=emailProtection"]),
    ),
    "an unknown CA": { ...(await below(stranger)), trusted: [root] },
    "a sibling of the trusted intermediate CA": {
      trusted: [listed],
      chain: [await issue(sibling, [SAN]), sibling, stranger],
    },
    "issued by a trusted certificate that is no CA": {
      trusted: [pinned],
      chain: [await issue(pinned, [SAN]), pinned],
    },
  };
}

const readCertificates = (list: readonly Issued[]): string =>
  list.map(({ cert }) => readFileSync(cert, "utf8")).join("");
const present = ({ chain }: Variant) => ({
  cert: readCertificates(chain),
  key: readFileSync(chain[0].key),
  ...LENIENT,
});

function writeCaFile(lab: Lab, trusted: readonly Issued[]): string {
  const file = join(lab.dir, "trusted.pem");
  writeFileSync(file, readCertificates([...new Set(trusted)]));
  return file;
}

/** OpenSSL is stricter than Go here, and Node has no setting for it. docs/reference/compatibility.md lists these. */
const ONLY_ETCD_TRUSTS = [
  "the same, without key identifiers",
  "the CA's own name, without key identifiers",
  "only the usage `any`",
  "a key usage without signing",
];
const NOBODY_TRUSTS = [
  "only for email",
  "an intermediate CA that is only for email",
  "an unknown CA",
  "a sibling of the trusted intermediate CA",
  "issued by a trusted certificate that is no CA",
];

test("a node trusts the clients that etcd trusts", async (context) => {
  const [lab, servers] = openLab(context, requireBoth(etcd35, quorateNode));
  const variants = await makeVariants(lab);
  const own = variants["an ordinary one"]?.chain[0];
  const flags = [
    ...["", "peer-"].flatMap((side) => [`--${side}cert-file=${own?.cert}`, `--${side}key-file=${own?.key}`]),
    `--trusted-ca-file=${writeCaFile(
      lab,
      Object.values(variants).flatMap(({ trusted }) => trusted),
    )}`,
  ];
  const rejected = await Promise.all(
    servers.map(async (server) => {
      const { program, clientUrl } = await startMember(lab, server, { name: "m", scheme: "https", flags });
      await program.waitForOutput(READY);
      const names: string[] = [];
      for (const [name, variant] of Object.entries(variants))
        await once(get(`${clientUrl}/version`, { ...present(variant), agent: false }), "response").catch(() =>
          names.push(name),
        );
      return names;
    }),
  );
  // Node's server cannot be told to end a chain at the client's own certificate, unless that is self-signed.
  const pinned = "the certificate itself as the CA file";
  expect(rejected).toEqual([NOBODY_TRUSTS, [pinned, ...ONLY_ETCD_TRUSTS, ...NOBODY_TRUSTS]]);
});

test("our clients trust the servers that etcdctl trusts", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const rejected: Record<string, string[]> = { etcdctl: [], members: [], outside: [] };
  for (const [name, variant] of Object.entries(await makeVariants(lab))) {
    const caFile = writeCaFile(lab, variant.trusted);
    const server = createServer(present(variant), (socket) =>
      socket.on("error", () => {}).once("data", () => socket.end("HTTP/1.0 200 OK\r\n\r\n{}")),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = new URL(`https://127.0.0.1:${(server.address() as AddressInfo).port}`);
    const args = [`--endpoints=${url.origin}`, `--ca-file=${caFile}`, "--no-sync", "ls"];
    const { output } = await lab.run(etcd.etcdctl, args, { env: { ETCDCTL_API: "2" } });
    if (output.includes("x509")) rejected["etcdctl"]?.push(name);
    const clients = {
      members: () => openTlsFiles({ caFile, certFile: "", keyFile: "" }).options(),
      outside: () => chooseTrust(readFileSync(caFile)),
    };
    for (const [client, tls] of Object.entries(clients))
      await dial(toDialTarget(url), { tls, dialTimeoutMs: 30_000 }).then(
        (socket) => socket.destroy(),
        () => rejected[client]?.push(name),
      );
    server.close();
  }
  const ours = [...ONLY_ETCD_TRUSTS, ...NOBODY_TRUSTS];
  expect(rejected).toEqual({ etcdctl: NOBODY_TRUSTS, members: ours, outside: ours });
});
