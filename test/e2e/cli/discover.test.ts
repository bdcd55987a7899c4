/**
 * `quorate discover` runs the discovery protocol on etcd's behalf, so that any version can boot from a token, alone or
 * mixed with members that use `-discovery`. The token may also be stored in a plain etcd 3.4.
 */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type EtcdBinaries, etcd34, etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import {
  checkPutAndGet,
  listMemberNames,
  type Member,
  READY,
  REGISTERED,
  startMember,
  startSingleMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { prepareCustomToken, Quorate } from "#test/support/lab/quorate.ts";
import { shareAcrossTests } from "#test/support/lab/shared.ts";
import { getFreePort } from "#test/support/ports.ts";

const sharedService = shareAcrossTests((lab) => Quorate.start(lab));

/** The ways in which a user would pass the output to etcd in a shell. */
const FORMS = {
  env: '"$@" > "$ETCD_DATA_DIR.env" && exec env $(cat "$ETCD_DATA_DIR.env") "$ETCD"',
  eval: 'vars=$("$@" --format export) && eval "$vars" && exec "$ETCD"',
  flags: 'flags=$("$@" --format flags) && exec "$ETCD" $flags',
};

const discoverArgs = (tokenUrl: string, name: string, peerUrl: string): string[] =>
  ["discover", "--discovery", tokenUrl].concat("--name", name, "--peer-urls", peerUrl);

/** Starts etcd with the shell line of `form`. Its listen URLs come from variables, as in a unit file. */
async function startByDiscover(
  lab: Lab,
  etcd: EtcdBinaries,
  form: keyof typeof FORMS,
  name: string,
  tokenUrl: string,
): Promise<Member> {
  const clientPort = await getFreePort();
  const peerPort = await getFreePort();
  const clientUrl = `http://127.0.0.1:${clientPort}`;
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  const dataDir = join(lab.dir, `${name}-${peerPort}`);
  const env = {
    ETCD: etcd.etcd,
    ETCD_DATA_DIR: dataDir,
    ETCD_LISTEN_CLIENT_URLS: clientUrl,
    ETCD_ADVERTISE_CLIENT_URLS: clientUrl,
    ETCD_LISTEN_PEER_URLS: peerUrl,
    ETCD_ENABLE_V2: "true",
  };
  const args = ["-c", FORMS[form], "sh", QUORATE, ...discoverArgs(tokenUrl, name, peerUrl)];
  const program = lab.start(`${name} (etcd ${etcd.version} by discover)`, "sh", args, { env });
  return { name, program, clientUrl, peerUrl, clientPort, peerPort, dataDir };
}

test("the command in the help does not start etcd if quorate discover fails", async (context) => {
  const [lab] = openLab(context, etcd34);
  const [line = ""] =
    /^ +.*quorate discover \.\.\..*\n.*/m.exec(await lab.ok(QUORATE, ["discover", "--help"])) ?? [];
  const script = line.replace("quorate discover ...", '"$@"').replace(/ etcd --.*/, " echo etcd started");
  const run = (url: string) =>
    lab.run("sh", [
      "-c",
      `rm -f etcd.env; ${script}`,
      "sh",
      QUORATE,
      ...discoverArgs(url, "a", "http://a:2380"),
    ]);
  const service = await sharedService(lab);
  expect((await run(await service.newToken("size=1"))).output).toContain("etcd started");
  const failed = await run(await service.newSignedToken());
  expect(failed).toMatchObject({
    code: 1,
    output: expect.stringMatching(/^quorate: [^@\n]*quorate join[^@\n]*\n$/),
  });
});

describe.concurrent.each(selectPrograms("etcd 3.4", "etcd 3.5"))("%s", (_name, found) => {
  test("bootstraps with quorate discover, in every output format", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const token = await service.newToken("size=3");
    const first = await startByDiscover(lab, etcd, "env", "first", token);
    await first.program.waitForOutput(/1 of 3 members registered \(first\), waiting for 2 more/);
    const second = await startByDiscover(lab, etcd, "eval", "second", token);
    const third = await startByDiscover(lab, etcd, "flags", "third", token);
    await waitUntilReady([first, second, third]);
    await checkPutAndGet(lab, etcd, [first, second, third]);
    expect(await listMemberNames(lab, etcd, third)).toEqual(["first", "second", "third"]);

    const late = lab.start("late", QUORATE, discoverArgs(token, "late", "http://127.0.0.1:1"));
    expect(await late.waitForExit()).toMatchObject({ code: 3 });
    expect(late.output).toContain("discovery: cluster is full: the token is for 3 members");

    // A second run prints the same, so a unit file may run it at every start. etcd then uses its own log.
    await second.program.stop("SIGTERM");
    const args = discoverArgs(token, "second", second.peerUrl);
    const printed = await lab.run(QUORATE, args);
    expect(printed.output).toContain(`ETCD_INITIAL_CLUSTER_TOKEN=${token}`);
    expect(printed.output).toContain(`second=${second.peerUrl}`);
    const again = await startMember(lab, etcd, {
      ...second,
      flags: ["--initial-cluster", `second=${second.peerUrl}`],
    });
    await again.program.waitForOutput(READY);
  });

  test("forms one cluster from members that use -discovery and members that use quorate discover", async (context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await sharedService(lab);
    const token = await service.newToken("size=3");
    const first = await startMember(lab, etcd, { name: "first", flags: ["-discovery", token] });
    await first.program.waitForOutput(REGISTERED);
    const second = await startByDiscover(lab, etcd, "env", "second", token);
    await second.program.waitForOutput(/2 of 3 members registered \(first, second\)/);
    const third = await startMember(lab, etcd, { name: "third", flags: ["-discovery", token] });
    await waitUntilReady([first, second, third]);
    await checkPutAndGet(lab, etcd, [first, second, third]);
    expect(await listMemberNames(lab, etcd, second)).toEqual(["first", "second", "third"]);
  });
});

test("etcd bootstraps with quorate discover from a token stored in a plain etcd 3.4", async (context) => {
  const [lab, [etcd, backend]] = openLab(context, requireBoth(etcd35, etcd34));
  const keeper = await startSingleMember(lab, backend, "keeper");
  const token = await prepareCustomToken(lab, keeper.clientUrl, "my-cluster", 3);
  const first = await startByDiscover(lab, etcd, "env", "first", token);
  const second = await startMember(lab, etcd, { name: "second", flags: ["-discovery", token] });
  await first.program.waitForOutput(/2 of 3 members registered/);
  const third = await startByDiscover(lab, etcd, "flags", "third", token);
  await waitUntilReady([first, second, third]);
  await checkPutAndGet(lab, etcd, [first, second, third]);
  expect(await listMemberNames(lab, etcd, first)).toEqual(["first", "second", "third"]);
});

test("etcd bootstraps with quorate discover although the service is killed between two registrations", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const token = await service.newToken("size=2");
  const first = await startByDiscover(lab, etcd, "env", "first", token);
  await first.program.waitForOutput(/1 of 2 members registered/);
  await service.program.stop("SIGKILL");
  const [notice] = await first.program.waitForOutput(/^.*trying again in.*$/m);
  expect(notice).toMatch(/quorate: cannot reach .*trying again in/);
  await service.restart("SIGKILL");
  const second = await startByDiscover(lab, etcd, "env", "second", token);
  await waitUntilReady([first, second]);
  await checkPutAndGet(lab, etcd, [first, second]);
});
