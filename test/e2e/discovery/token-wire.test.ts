/** HTTP proxies and broken connections between a node and the service. */
import { describe, expect, test } from "vitest";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { type CuttingProxy, startCuttingProxy } from "#test/support/lab/cutting-proxy.ts";
import {
  checkPutAndGet,
  listMemberNames,
  REGISTERED,
  startAgain,
  startMember,
  WAITING,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { startForwardProxy } from "#test/support/lab/forward-proxy.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { getFreePort } from "#test/support/ports.ts";

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

/** Creates a token of size 2, and returns flags that reach it through a breakable connection. */
async function createTokenBehindWire(
  lab: Lab,
  service: Quorate,
): Promise<{ token: string; wire: CuttingProxy; flags: string[] }> {
  const token = new URL(await service.newToken("size=2")).pathname;
  const wire = await startCuttingProxy(lab, Number(new URL(service.url).port), await getFreePort());
  return { token, wire, flags: ["-discovery", `${wire.url}${token}`] };
}

describe.concurrent.each(selectPrograms("etcd 3.4", "etcd 3.5"))("%s", (_name, found) => {
  test("bootstraps through --discovery-proxy", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const discovery = await service.newToken("size=3");
    const proxy = await startForwardProxy(lab);
    const flags = ["-discovery", discovery, "--discovery-proxy", proxy.url];
    const members = await Promise.all(
      ["first", "second", "third"].map((name) => startMember(lab, etcd, { name, flags })),
    );
    await waitUntilReady(members);
    await checkPutAndGet(lab, etcd, members);
    // The registrations did not bypass the proxy.
    expect(proxy.program.output.match(/request PUT http:\/\//g)).toHaveLength(3);
  });

  test("bootstraps over https with the CA in SSL_CERT_FILE", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const authority = await makeAuthority(lab);
    const { ca } = authority;
    const tls = { ca, ...(await authority.issue("service", ["IP:127.0.0.1"])) };
    const service = await Quorate.start(lab, { tls });
    const discovery = await service.newToken("size=2");
    expect(discovery).toMatch(/^https:/);
    const options = { flags: ["-discovery", discovery], env: { SSL_CERT_FILE: ca } };
    const first = await startMember(lab, etcd, { name: "first", ...options });
    await first.program.waitForOutput(WAITING);
    const second = await startMember(lab, etcd, { name: "second", ...options });
    await waitUntilReady([first, second]);
    await checkPutAndGet(lab, etcd, [first, second]);
  });

  test("polls again without backing off when a long poll times out", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await Quorate.start(lab, { flags: ["--wait-timeout", "1s"] });
    const discovery = await service.newToken("size=2");
    const flags = ["-discovery", discovery];
    const first = await startMember(lab, etcd, { name: "first", flags });
    await first.program.waitForOutput(WAITING);
    // The member's poll began before these two consecutive ones, so it has also ended.
    for (let polls = 0; polls < 2; polls++)
      expect(await service.curl(`${discovery}?wait=true&recursive=true`)).toBe("");
    const second = await startMember(lab, etcd, { name: "second", flags });
    await waitUntilReady([first, second]);
    await checkPutAndGet(lab, etcd, [first, second]);
    // The poll ended normally, not with a failure that makes etcd back off.
    expect(first.program.output).not.toMatch(/error #0|retry connecting|retrying in/);
  });

  test("joins after a restart when the response to its registration was lost", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const { token, wire, flags } = await createTokenBehindWire(lab, service);
    const lost = wire.dropResponse("PUT");
    const first = await startMember(lab, etcd, { name: "first", flags });
    await lost;
    expect(await first.program.waitForExit()).toMatchObject({ code: 1 });
    expect((await service.status(token)).members.map(({ name }) => name)).toEqual(["first"]);

    const again = await startAgain(lab, etcd, first, { flags });
    await again.program.waitForOutput(REGISTERED);
    const second = await startMember(lab, etcd, { name: "second", flags });
    await waitUntilReady([again, second]);
    await checkPutAndGet(lab, etcd, [again, second]);
  });

  test("joins after a restart when the connection broke during the final registration", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await Quorate.start(lab);
    const { wire, flags } = await createTokenBehindWire(lab, service);
    const first = await startMember(lab, etcd, { name: "first", flags });
    await first.program.waitForOutput(WAITING);

    // The paused service sees the request and the closed connection together when it resumes.
    const broken = wire.breakAfter("PUT", () => service.program.kill("SIGSTOP"));
    const second = await startMember(lab, etcd, { name: "second", flags });
    await broken;
    service.program.kill("SIGCONT");
    expect(await second.program.waitForExit()).toMatchObject({ code: 1 });
    await first.program.waitForOutput(/found 2 needed peer\(s\)|found all needed peers/);

    const again = await startAgain(lab, etcd, second, { flags });
    await waitUntilReady([first, again]);
    await checkPutAndGet(lab, etcd, [first, again]);
    expect(await listMemberNames(lab, etcd, first)).toEqual(["first", "second"]);
  });
});
