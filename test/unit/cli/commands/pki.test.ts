/** Runs `quorate pki` as a user does, and checks what it prints and what it rejects. */
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";

function folder() {
  const dir = join(createTemporaryFolder(), "pki");
  vi.stubEnv("QUORATE_DIR", dir);
  return { dir, pki: (...args: readonly string[]) => runHere(["pki", ...args]) };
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
  expect((await pki("renew")).stderr).toContain("nothing to renew");
  const renewed = (await pki("renew", "--within=9000d")).stderr;
  expect(renewed).toContain("infra1-peer.pem");
  expect(renewed).not.toContain("root-client.pem");
  const json = JSON.parse((await pki("inspect", "--json", join(dir, "infra1-peer.pem"))).stdout) as unknown;
  expect(json).toMatchObject([
    {
      subject: "CN=infra1",
      names: ["infra1.example.com", "10.0.1.11"],
      usages: ["server", "client"],
      faults: [],
    },
  ]);
});

test("pki gives the CA and a server certificate the names and the lifetime that the flags ask for", async () => {
  const { dir, pki } = folder();
  await pki("init", "--name=staging", "--validity=2412h");
  const server = await pki(
    "server",
    "--name=m1",
    "--hosts=10.0.1.11",
    "--discovery-srv=d.test.",
    "--validity=50d",
  );
  expect(server.stdout).toBe(
    `--cert-file=${dir}/m1-server.pem --key-file=${dir}/m1-server.key --client-cert-auth ` +
      `--trusted-ca-file=${dir}/ca.pem --client-crl-file=${dir}/crl.der\n`,
  );
  const { code, stdout } = await pki("inspect");
  expect(code).toBe(0);
  expect(stdout).toMatch(/authority CN=staging[^]* 100 days left/);
  expect(stdout).toContain("server and client CN=m1");
  const names = /^ {2}for (.*)/m.exec(stdout)?.[1]?.split(", ");
  expect(names).toEqual(
    expect.arrayContaining(["10.0.1.11", "m1.d.test", "d.test", "*.d.test", "localhost", "127.0.0.1"]),
  );
  expect((await pki("client", "--name", "n".repeat(64), "--validity=50d")).code).toBe(0);
});

test.each([
  [["client", "--name", "n".repeat(65)], "expected up to 64 letters"],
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
