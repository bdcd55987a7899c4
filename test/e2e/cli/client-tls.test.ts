/** `quorate new`, `discover` and `node` at a service with a private authority that admits only its own clients. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";

async function quorate(lab: Lab, ...args: string[]): Promise<{ code: number | null; output: string }> {
  const { code, output } = await lab.run(QUORATE, args);
  return { code, output: output.trim() };
}

test("new, discover and node work with mutual TLS, and explain a missing CA or certificate", async (context) => {
  const [lab] = openLab(context, findProgram("openssl"));
  const authority = await makeAuthority(lab);
  const own = await authority.issue("service", ["IP:127.0.0.1"]);
  const client = await authority.issue("client", ["DNS:client"]);
  const elsewhere = await authority.issue("elsewhere", ["DNS:elsewhere.test"]);
  const start = async (certificate: typeof own, ...more: string[]): Promise<string> => {
    const url = `https://127.0.0.1:${await getFreePort()}`;
    const flags = [
      "--listen-http",
      url,
      "--listen-dns=",
      "--data-dir",
      join(lab.dir, `data-${url.slice(-5)}`),
    ];
    const files = ["--cert-file", certificate.cert, "--key-file", certificate.key];
    const service = lab.start("quorate", QUORATE, ["serve", ...flags, ...files, ...more]);
    await service.waitForOutput(/ready to serve discovery requests/);
    return url;
  };
  const url = await start(own, "--client-cert-auth", "--trusted-ca-file", authority.ca);
  const trusting = ["--discovery-cacert", authority.ca];
  const known = [...trusting, "--discovery-cert", client.cert, "--discovery-key", client.key];

  const token = await quorate(lab, "new", "--server", url, "--size", "3", ...known);
  expect(token).toEqual({
    code: 0,
    output: expect.stringMatching(new RegExp(`^${url}/[0-9a-f]{32}$`)) as string,
  });
  const alone = await quorate(lab, "new", "--server", url, "--size", "1", ...known);
  const one = alone.output.split("\n").at(-1) ?? "";
  const member = ["--discovery", one, "--name", "a", "--peer-urls", "https://10.0.0.1:2380"];
  const printed = await quorate(lab, "discover", ...member, ...known);
  expect(printed.code).toBe(0);
  expect(printed.output).toContain("ETCD_INITIAL_CLUSTER=a=https://10.0.0.1:2380");

  for (const kind of ["open", "signed"]) {
    const created = await quorate(
      lab,
      "new",
      "--server",
      url,
      "--size=1",
      `--signed=${kind === "signed"}`,
      ...known,
    );
    const peer = `http://127.0.0.1:${await getFreePort()}`;
    const served = `http://127.0.0.1:${await getFreePort()}`;
    const urls = [
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--listen-client-urls=${served}`,
      `--advertise-client-urls=${served}`,
    ];
    const flag = kind === "signed" ? "--join-url" : "--discovery";
    const discovery = `${flag}=${/^(?:https|quorate):\/\/\S+$/m.exec(created.output)?.[0]}`;
    const command =
      kind === "signed"
        ? ["join", discovery, ...known, `--agent-port=${await getFreePort()}`, "--", "quorate", "node"]
        : ["node", discovery, ...known];
    const node = lab.start(kind, QUORATE, [...command, `--name=${kind}`, ...urls]);
    const [line] = await node.waitForOutput(/ready to serve client requests|unknown authority/);
    expect(line).toContain("ready");
    await node.stop("SIGKILL");
  }

  expect(await quorate(lab, "new", "--server", url)).toEqual({
    code: 1,
    output: `quorate: cannot reach ${url}: its certificate is signed by an unknown authority; pass the CA certificate with --discovery-cacert`,
  });
  expect(await quorate(lab, "new", "--server", url, ...trusting)).toEqual({
    code: 1,
    output: `quorate: cannot reach ${url}: the connection closed before the response was complete; it may require a client certificate (--discovery-cert, --discovery-key)`,
  });
  const misnamed = await start(elsewhere);
  expect(await quorate(lab, "new", "--server", misnamed, ...trusting)).toEqual({
    code: 1,
    output: `quorate: cannot reach ${misnamed}: its certificate is for another name`,
  });
  const garbage = await quorate(lab, "new", "--server", url, "--discovery-cacert", QUORATE);
  expect(garbage.code).toBe(1);
  expect(garbage.output).toMatch(/^quorate: [^\n]+$/);
});
