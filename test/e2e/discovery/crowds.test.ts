/** The limits that stop an attacker must leave room for a large fleet of honest machines behind one address. */
import { setMaxListeners } from "node:events";
import { describe, expect, onTestFinished, test } from "vitest";
import { createTokenService } from "#discovery-api/client/http/token-service.ts";
import { V2Registration } from "#discovery-api/client/v2/registration.ts";
import { sendV2 } from "#discovery-api/client/v2/requests.ts";
import { type DiscoveryRpc, openDiscoveryRpc } from "#discovery-api/client/v3/rpc.ts";
import { NO_TLS } from "#net/pki/tls.ts";
import { type EtcdBinaries, etcd35, nothing, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import {
  checkPutAndGet,
  type Member,
  PROXY_READY,
  READY,
  startMember,
  WAITING,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";

const SIZE = 3;
const MACHINES = 100;
/** The other proxies are etcd's, because a Node process takes much longer to start. */
const QUORATE_PROXIES = 4;
const WAITING_PROXIES = 500;
const SORTED_ROLES = Array.from({ length: MACHINES }, (_, at) => (at < SIZE ? "member" : "proxy"));
const FOUNDERS = ["m1", "m2", "m3"];

/** Real machines have their own CPUs. Here they must not starve the service, because etcd exits if a registration times out. */
const LOW_PRIORITY: Place = { wrap: (command, args) => ["nice", ["-n10", command, ...args]] };

function repeat<T>(count: number, start: (at: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => start(at)));
}

/** Every limit has its default for `--public`. */
async function startPublicService(lab: Lab): Promise<Quorate> {
  const port = await getFreePort();
  const flags = ["--public=discovery.test", `--public-url=http://127.0.0.1:${port}`, "--memory-limit=512"];
  return Quorate.start(lab, { port, flags });
}

/**
 * Runs quorate's discovery client for one machine, and returns its role. It fails where the client would retry, because
 * etcd is less patient.
 * @param beforeRegistering Called when the machine has read the token, and has decided to register.
 */
async function discover(
  tokenUrl: string,
  at: number,
  isProxy: boolean,
  beforeRegistering: () => Promise<void>,
): Promise<string> {
  const host = `ip-10-0-1-${at}.eu-central-1.compute.internal`;
  const machine = isProxy
    ? ({ name: "", peerUrls: [], role: "observer" } as const)
    : { name: host, peerUrls: [`https://${host}:2380`] };
  const service = { ...createTokenService(tokenUrl, NO_TLS), timeoutMs: 60_000 };
  const registration = new V2Registration({ ...machine, tokenUrl });
  for (let step = registration.start(); ;) {
    if (step.type === "complete") return isProxy ? "proxy" : "member";
    if (step.type === "failed") return step.error.code === "cluster_full" ? "proxy" : step.error.message;
    if (step.type === "pause") return step.reason ?? "its long poll ended early";
    if (step.request.type === (isProxy ? "watchPeers" : "register")) await beforeRegistering();
    step = registration.onResponse(await sendV2(service, step.request), Math.random());
  }
}

describe("100 machines behind one address race for a token of a public service", () => {
  test("real programs, half of them with --proxy on, all become members or proxies", async (context) => {
    const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
    const discovery = await (await startPublicService(lab)).newToken(`size=${SIZE}`);
    // There are not enough free ports for all, so each machine listens on its own address. All connect from 127.0.0.1.
    const shared = { clientPort: await getFreePort(), peerPort: await getFreePort(), place: LOW_PRIORITY };
    let started = 0;
    const start = (kind: EtcdBinaries, name: string, ...flags: string[]): Promise<Member> =>
      startMember(lab, kind, {
        name,
        host: `127.0.9.${++started}`,
        flags: [`--discovery=${discovery}`, ...flags],
        ...shared,
      });

    const proxies = await repeat(MACHINES / 2, (at) =>
      start(at < QUORATE_PROXIES ? node : etcd, `p${at}`, "--proxy=on"),
    );
    await Promise.all(proxies.map(({ program }) => program.waitForOutput(WAITING)));
    const racers = await repeat(MACHINES / 2, (at) => start(etcd, `m${at}`));

    const roles = await Promise.all(
      [...racers, ...proxies].map(async ({ program }) => {
        const [line] = await program.waitForOutput(new RegExp(`${READY.source}|${PROXY_READY.source}`));
        return READY.test(line) ? "member" : "proxy";
      }),
    );
    expect(roles.toSorted()).toEqual(SORTED_ROLES);
    await checkPutAndGet(
      lab,
      etcd,
      racers.filter((_, at) => roles[at] === "member"),
    );
  });

  // Real programs start one after the other, so most of them find the token full and never register.
  test.for([
    ["half of them register, and the others wait as proxies", MACHINES / 2],
    ["all of them register", MACHINES],
  ] as const)("all see an empty token, and %s", async ([, racers], context) => {
    const [lab] = openLab(context, nothing);
    const service = await startPublicService(lab);
    const discovery = await service.newToken(`size=${SIZE}`);
    const allHaveRead = Promise.withResolvers<void>();
    let readers = 0;
    const waitForOthers = (): Promise<void> => {
      if (++readers === MACHINES) allHaveRead.resolve();
      return allHaveRead.promise;
    };

    // A machine that fails early must not leave the others waiting.
    const race = (at: number): Promise<string> =>
      discover(discovery, at, at >= racers, waitForOthers).finally(allHaveRead.resolve);
    expect((await repeat(MACHINES, race)).toSorted()).toEqual(SORTED_ROLES);
    expect((await service.status(discovery)).members).toHaveLength(racers);
  });
});

describe("a private service keeps 500 proxies waiting on one token until it is complete", () => {
  test("with long polls", async (context) => {
    const [lab] = openLab(context, nothing);
    const discovery = await (await Quorate.start(lab)).newToken(`size=${SIZE}`);
    for (const [at, name] of FOUNDERS.entries()) {
      // The headers of a long poll arrive at once. A poll that the service ends early has an empty body.
      const polls = await repeat(WAITING_PROXIES, () => fetch(`${discovery}?wait=true&recursive=true`));
      const body = new URLSearchParams({ value: `${name}=http://${name}.test:2380` });
      expect((await fetch(`${discovery}/${at + 1}`, { method: "PUT", body })).status).toBe(201);
      const events = await Promise.all(polls.map((poll) => poll.text()));
      expect(events.filter((event) => !event.includes(`${name}=http`))).toEqual([]);
    }
  });

  test("with watches", async (context) => {
    const [lab] = openLab(context, nothing);
    const service = await Quorate.start(lab);
    const token = new URL(await service.newToken(`size=${SIZE}`)).pathname.slice(1);
    const members = `/_etcd/registry/${token}/members`;
    const founder = await connect(service, token);
    const register = (at: number): Promise<void> =>
      founder.put(`${members}/${at}`, `m${at}=http://m${at}.test:2380`);
    const ended = new AbortController();
    setMaxListeners(0, ended.signal);
    onTestFinished(() => ended.abort());

    const watches = await repeat(WAITING_PROXIES, async () => {
      const proxy = await connect(service, token);
      return proxy.watch(`${members}/`, `${members}0`, 1, ended.signal)[Symbol.asyncIterator]();
    });
    // A watch that the service ends throws. Its first response has no events, and says that it is open.
    await Promise.all(watches.map((watch) => watch.next()));
    for (const [at, name] of FOUNDERS.entries()) {
      await register(at + 1);
      for (const next of await Promise.all(watches.map((watch) => watch.next())))
        expect(next.value).toMatchObject([{ value: `${name}=http://${name}.test:2380` }]);
    }
  });
});

/** Returns quorate's v3 discovery client, which has a connection of its own. */
async function connect({ url }: Quorate, token: string): Promise<DiscoveryRpc> {
  const timeouts = {
    dialTimeoutMs: 60_000,
    requestTimeoutMs: 60_000,
    keepaliveTimeMs: 60_000,
    keepaliveTimeoutMs: 60_000,
  };
  const tls = {
    useTls: false,
    insecureSkipTlsVerify: false,
    certFile: "",
    keyFile: "",
    caFile: "",
    serverName: "",
  };
  const rpc = await openDiscoveryRpc({
    token,
    endpoints: [url],
    user: "",
    password: "",
    ...timeouts,
    ...tls,
  });
  onTestFinished(() => rpc.close());
  return rpc;
}
