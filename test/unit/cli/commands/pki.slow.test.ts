/** Runs `quorate pki` as a user does, and checks what it prints and what it rejects. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type CommandResult, quorate } from "#test/unit/cli/support/command.ts";

function folder(): {
  readonly dir: string;
  readonly pki: (...args: readonly string[]) => Promise<CommandResult>;
} {
  const dir = join(mkdtempSync(join(tmpdir(), "quorate-pki-")), "pki");
  onTestFinished(() => rmSync(join(dir, ".."), { recursive: true, force: true }));
  return { dir, pki: (...args) => quorate(["pki", ...args], { env: { QUORATE_DIR: dir } }) };
}

test("pki creates a CA, issues certificates with their flags, and inspects, renews and revokes them", async () => {
  const { dir, pki } = folder();
  expect(await pki("peer", "--hosts", "10.0.1.11")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("create one with `quorate pki init`") as string,
  });
  expect(await pki("inspect")).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/\S+ does not exist; create a CA with `quorate pki init`/) as string,
  });
  expect(await pki("init")).toMatchObject({ code: 0, stdout: "" });
  const peer = await pki("peer", "--hosts", "infra1.example.com,10.0.1.11", "--name=infra1");
  expect(peer.stdout).toBe(
    `--peer-cert-file=${dir}/infra1-peer.pem --peer-key-file=${dir}/infra1-peer.key --peer-client-cert-auth ` +
      `--peer-trusted-ca-file=${dir}/ca.pem --peer-crl-file=${dir}/crl.der\n`,
  );
  expect(peer.stderr).not.toContain("PTR");
  expect((await pki("peer", "--hosts", "*.example.com", "--name=any")).stderr).toContain("a PTR record");
  const client = await pki("client", "--name", "root", "--validity=20d");
  expect(client.stdout).toBe(
    `--cacert=${dir}/ca.pem --cert=${dir}/root-client.pem --key=${dir}/root-client.key\n`,
  );

  const inspected = await pki("inspect");
  expect(inspected.code).toBe(1);
  expect(inspected.stdout).toMatch(
    /root-client\.pem: client CN=root[^]* problem: the certificate expires on \S+, in 19 days/,
  );
  expect(await pki("renew")).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/root-client\.pem is valid/) as string,
  });
  expect((await pki("revoke", join(dir, "root-client.pem"))).code).toBe(0);
  expect((await pki("renew", "--within=9000d")).stderr).not.toContain("root-client.pem");
  const json = JSON.parse((await pki("inspect", "--json", join(dir, "infra1-peer.pem"))).stdout) as unknown;
  expect(json).toMatchObject([
    { subject: "CN=infra1", names: ["infra1.example.com", "10.0.1.11"], faults: [] },
  ]);
});

test.each([
  [["peer"], "--hosts is missing"],
  [["peer", "--hosts", "https://10.0.1.11:2380"], "expected a host name or IP address without scheme"],
  [["server", "--hosts", "*.example.com"], "--name is required"],
  [["client"], "--name is missing"],
  [["client", "--name", "../root"], "expected up to 64 letters"],
  [["revoke"], "missing FILE"],
  [["sign"], 'unknown command "sign"'],
])("pki %j is bad usage", async (args, message) => {
  const { code, stderr } = await folder().pki(...args);
  expect(code).toBe(2);
  expect(stderr).toContain(message);
});
