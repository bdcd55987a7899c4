/** The JSON gateway with client certificates and authentication, as docs/troubleshoot/client-errors.md describes it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ETCDS, quorateNode } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";

const ERRORS = readFileSync(join(import.meta.dirname, "../../../docs/troubleshoot/client-errors.md"), "utf8");

test.for([...ETCDS, ["a quorate node", quorateNode] as const])(
  "with authentication, the gateway of %s takes a token only with a certificate that has no common name",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const authority = await makeAuthority(lab);
    const named = await authority.issue("root", ["IP:127.0.0.1"]);
    const nameless = await authority.issue("app", ["IP:127.0.0.1"], "/O=app");
    const tls = [`--cert-file=${named.cert}`, `--key-file=${named.key}`, `--trusted-ca-file=${authority.ca}`];
    const peer = [`--peer-cert-file=${named.cert}`, `--peer-key-file=${named.key}`];
    const flags = [...tls, ...peer, "--client-cert-auth", "--bcrypt-cost=4"];
    const { program, clientUrl } = await startMember(lab, etcd, { name: "m", scheme: "https", flags });
    await program.waitForOutput(READY);
    const post = ({ cert, key }: typeof named, path: string, body: object, token = ""): Promise<string> => {
      const tlsFlags = [
        "--cacert",
        authority.ca,
        "--cert",
        cert,
        "--key",
        key,
        "-H",
        `Authorization: ${token}`,
      ];
      return lab.ok("curl", ["-sS", ...tlsFlags, `${clientUrl}/v3/${path}`, "-d", JSON.stringify(body)]);
    };
    const login = { name: "root", password: "secret" };
    expect(await post(named, "auth/user/add", login)).toContain('"header"');
    await post(named, "auth/user/grant", { user: "root", role: "root" });
    expect(await post(named, "auth/enable", {})).toContain('"header"');

    const { token } = JSON.parse(await post(nameless, "auth/authenticate", login)) as { token: string };
    const pair = { key: btoa("k") };
    expect(await post(nameless, "kv/put", pair, token)).toContain('"revision":"2"');
    expect(await post(nameless, "kv/put", pair)).toContain("user name is empty");
    const rejection = (await post(named, "kv/put", pair, token)).trim();
    expect(ERRORS).toContain(`### \`${rejection}\``);
    expect((await post(named, "kv/put", pair)).trim()).toBe(rejection);
  },
);
