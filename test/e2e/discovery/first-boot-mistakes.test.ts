/**
 * A newcomer's mistakes at the first boot, made with real members. The member's log, the token's page and doctor must
 * name the cause, and their advice must end in a healthy cluster of the right three members.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, type TestContext, test } from "vitest";
import {
  type EtcdBinaries,
  etcd35,
  etcd37,
  type Found,
  QUORATE,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { PATIENT, READY, WAITING } from "#test/support/lab/etcd.ts";
import { eventually, observe, retryUntilAccepted } from "#test/support/lab/eventually.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate, withoutSecret } from "#test/support/lab/quorate.ts";

type Protocol = "v2" | "v3";
const ALL = [1, 2, 3];
const getPeerUrl = (n: number): string => `http://10.0.1.${n}:2380`;

/** The differences from a member's right settings. */
interface Slip {
  readonly name?: string;
  readonly url?: string;
  /** Changes the discovery URL, or with v3 the token. */
  readonly token?: (right: string, discoveryUrl: string) => string;
  readonly bootstrap?: readonly string[];
}

/** Three machines and a token, in a network of their own. */
class Site {
  url = "";
  readonly members = new Map<number, Program>();
  readonly lab: Lab;
  readonly place: Place;
  readonly service: Quorate;
  readonly #etcd: EtcdBinaries;
  readonly #protocol: Protocol;

  constructor(lab: Lab, place: Place, service: Quorate, etcd: EtcdBinaries, protocol: Protocol) {
    this.lab = lab;
    this.place = place;
    this.service = service;
    this.#etcd = etcd;
    this.#protocol = protocol;
  }

  static async open(context: TestContext, needed: Found<EtcdBinaries>, protocol: Protocol): Promise<Site> {
    const [lab, [etcd]] = openLab(context, requireBoth(needed, namespaces));
    const addresses = [...ALL, 9].map((n) => `10.0.1.${n}`);
    const place = await openNamespace(lab, { addresses, nameserver: "127.0.0.1" });
    const site = new Site(lab, place, await Quorate.start(lab, { place, host: "10.0.1.9" }), etcd, protocol);
    site.url = await site.service.newToken();
    return site;
  }

  #listFlags(
    n: number,
    { name = `infra${n}`, url = getPeerUrl(n), token = (it) => it, bootstrap }: Slip,
  ): string[] {
    const discovery =
      this.#protocol === "v2"
        ? [`--discovery=${token(this.url, this.url)}`]
        : [
            `--discovery-token=${token(this.url.slice(-32), this.url)}`,
            `--discovery-endpoints=${this.service.url}`,
          ];
    return [
      `--name=${name}`,
      `--data-dir=${join(this.lab.dir, `data${n}`)}`,
      `--listen-peer-urls=${getPeerUrl(n)}`,
      `--initial-advertise-peer-urls=${url}`,
      `--listen-client-urls=http://10.0.1.${n}:2379`,
      `--advertise-client-urls=http://10.0.1.${n}:2379`,
      ...(bootstrap ?? discovery),
    ];
  }

  /** Starts or restarts a member, and keeps its data directory. */
  async start(n: number, slip: Slip = {}): Promise<Program> {
    await this.stop(n);
    const { etcd, command = [] } = this.#etcd;
    const member = this.lab.start(`member ${n}`, etcd, [...command, ...this.#listFlags(n, slip)], {
      place: this.place,
    });
    this.members.set(n, member);
    return member;
  }

  async register(n: number, slip: Slip = {}): Promise<void> {
    const member = await this.start(n, slip);
    await member.waitForOutput(WAITING);
    await member.waitForOutput(/found self|register\w* member itself successfully/);
  }

  async stop(n: number): Promise<void> {
    await this.members.get(n)?.stop("SIGKILL");
    this.members.delete(n);
  }

  async wipe(n: number): Promise<void> {
    await this.stop(n);
    rmSync(join(this.lab.dir, `data${n}`), { recursive: true, force: true });
  }

  /** Returns the text of a page, without the history of rejections. */
  async readPage(url = this.url): Promise<string> {
    const page = await this.service.curl("-H", "Accept: text/html", url);
    return observe(
      page
        .replace(/<details id="refusals">.*?<\/details>/s, "")
        .replaceAll(/<[^>]*>/g, "")
        .replaceAll("&quot;", '"')
        .replaceAll("&#39;", "'"),
    );
  }

  /** Examines one member's settings, or else the token. */
  async runDoctor(n?: number, slip: Slip = {}): Promise<string> {
    const program = this.#etcd.command === undefined ? [this.#etcd.etcd] : ["quorate", "node"];
    const subject = n === undefined ? [this.url] : ["--", ...program, ...this.#listFlags(n, slip)];
    const { output } = await this.lab.run(QUORATE, ["doctor", "--timeout=30s", ...subject], {
      place: this.place,
    });
    return output.replaceAll(/\s+/g, " ");
  }

  runEtcdctl(...args: readonly string[]): Promise<string> {
    return this.lab.ok(this.#etcd.etcdctl, ["--endpoints=http://10.0.1.1:2379", ...PATIENT[3], ...args], {
      place: this.place,
    });
  }
}

/** Starts the members that do not run yet, and checks that the cluster has exactly these three. */
async function expectHealthy(site: Site): Promise<void> {
  for (const n of ALL) if (!site.members.has(n)) await site.start(n);
  await Promise.all([...site.members.values()].map((member) => member.waitForOutput(READY)));
  await site.runEtcdctl("endpoint", "health", "--cluster");
  const list = await site.runEtcdctl("member", "list");
  expect(list.match(/\w+, \w*, \S+:\d+(?=, )/g)?.toSorted()).toEqual(
    ALL.map((n) => `started, infra${n}, ${getPeerUrl(n)}`),
  );
  await eventually("the page shows a healthy cluster without a problem", async () => {
    const page = await site.readPage();
    return (
      (page.includes("3 of 3 members answer") &&
        !/registrations? rejected|has never|must register again/.test(page)) ||
      undefined
    );
  });
}

type Start = readonly [n: number, slip?: Slip];

interface Mistake {
  readonly title: string;
  /** The members that register first. */
  readonly before: readonly Start[];
  readonly rejected: Start;
  /** The cause, as the log and doctor name it. */
  readonly cause: RegExp;
  /** The part of their advice that applies. */
  readonly advice: RegExp;
  /** The member whose registration is wrong. */
  readonly culprit?: number;
  /** Set if the member never reaches its token, whose page then cannot know the cause. */
  readonly isAstray?: true;
  readonly only?: Protocol;
}

const REMOVE =
  /stop that member, remove its registration with `(curl -X DELETE DISCOVERY_URL\/\w+)`, (restart the other waiting members, )?and start it again/;
const NAME_TAKEN = /the name \\*"\w+\\*" is taken by/i;
const URL_TAKEN = /the peer URL \S+ is taken by member/i;
const COMPARE = /check that the token is exactly the one that the other members have/;
const LOCALHOST = { url: "http://localhost:2380" };
const SLASH: Slip = { token: (right) => `${right}/` };

const MISTAKES: readonly Mistake[] = [
  {
    title: "a duplicate name",
    before: [[1]],
    rejected: [2, { name: "infra1" }],
    cause: NAME_TAKEN,
    advice: /give each member a unique --name/,
  },
  {
    title: "a forgotten name on two members",
    before: [[1, { name: "default" }]],
    rejected: [2, { name: "default" }],
    cause: NAME_TAKEN,
    advice: REMOVE,
    culprit: 1,
  },
  {
    title: "a mistyped name that is corrected",
    before: [[1, { name: "infar1" }], [2]],
    rejected: [1],
    cause: URL_TAKEN,
    advice: REMOVE,
    culprit: 1,
  },
  {
    title: "a mistyped peer address that is corrected",
    before: [[1, { url: "http://10.0.1.11:2380" }], [2]],
    rejected: [1],
    cause: NAME_TAKEN,
    advice: REMOVE,
    culprit: 1,
  },
  {
    title: "a wrong peer port that is corrected",
    before: [[2], [1, { url: "http://10.0.1.1:2379" }]],
    rejected: [1],
    cause: NAME_TAKEN,
    advice: REMOVE,
    culprit: 1,
  },
  {
    title: "a duplicate peer URL",
    before: [[1]],
    rejected: [2, { url: getPeerUrl(1) }],
    cause: URL_TAKEN,
    advice: /give each member unique --initial-advertise-peer-urls/,
  },
  {
    title: "localhost on a later member",
    before: [[1]],
    rejected: [2, LOCALHOST],
    cause: /works only on one machine/,
    advice: /set --initial-advertise-peer-urls to an address that the others can reach/,
  },
  {
    title: "localhost on the first member",
    before: [[1, LOCALHOST]],
    rejected: [2],
    cause: /which only its own machine can reach/,
    advice: REMOVE,
    culprit: 1,
  },
  {
    title: "a trailing slash on a later member",
    before: [[1]],
    rejected: [2, SLASH],
    cause: /uses the (?:discovery URL|token without)/,
    advice: /use exactly the same \S+ on every member/,
  },
  {
    title: "a trailing slash that is corrected",
    before: [[1, SLASH]],
    rejected: [1],
    cause: /another spelling of the discovery URL or token/,
    advice: REMOVE,
    culprit: 1,
  },
  {
    title: "a truncated token",
    before: [[1]],
    rejected: [2, { token: (right) => right.slice(0, -1) }],
    cause: /32 lower-case hex digits|token does not exist/,
    advice: COMPARE,
    isAstray: true,
  },
  {
    title: "a mistyped token",
    before: [[1]],
    rejected: [2, { token: (right) => right.slice(0, -8) + "0".repeat(8) }],
    cause: /no such token|token does not exist/,
    advice: COMPARE,
    isAstray: true,
  },
  {
    title: "/new instead of a token",
    before: [[1]],
    rejected: [2, { token: (right) => `${right.slice(0, -32)}new` }],
    cause: /new creates tokens and is not a|it creates a new token on each request/,
    advice: /the URL that it prints|get one with `quorate new`/,
    isAstray: true,
  },
  {
    title: "a discovery URL as the token",
    before: [[1]],
    rejected: [2, { token: (_right, url) => url }],
    cause: /expected a token, not a discovery URL/,
    advice: /use --discovery-token '?[0-9a-f]{32}/,
    isAstray: true,
    only: "v3",
  },
];

/** Checks the rejection on the token's page, and the command that stands for `removal` there. */
async function expectOnPage(site: Site, { cause, advice }: Mistake, removal: string): Promise<void> {
  const page = await site.readPage();
  expect(page).toMatch(cause);
  expect(page).toMatch(advice === REMOVE ? /remove its registration with the command below/ : advice);
  expect(page).toContain(removal);
}

describe.each([
  ["etcd 3.5", "v2", etcd35],
  ["etcd 3.7", "v3", etcd37],
  ["quorate node", "v2", quorateNode],
  ["quorate node", "v3", quorateNode],
] as const)("%s over %s is led to the cure of", (_name, protocol, needed) => {
  const mistakes = MISTAKES.filter(({ only = protocol }) => only === protocol);
  test.for(mistakes.map((it) => [it.title, it] as const))("%s", async ([, mistake], context) => {
    const { before, rejected, cause, advice, culprit, isAstray } = mistake;
    const site = await Site.open(context, needed, protocol);
    for (const start of before) await site.register(...start);
    const member = await site.start(...rejected);
    await member.waitForOutput(cause);
    const [, command = "", restartsOthers] = await member.waitForOutput(advice);
    const removal = command.replace("DISCOVERY_URL", site.url);
    await site.stop(rejected[0]);

    const report = await site.runDoctor(...rejected);
    expect(report).toMatch(cause);
    expect(report).toMatch(advice);
    if (!isAstray) await expectOnPage(site, mistake, removal);

    if (culprit !== undefined) {
      await site.stop(culprit);
      await site.lab.ok("sh", ["-c", removal], { place: site.place });
      if (restartsOthers !== undefined) for (const n of Array.from(site.members.keys())) await site.start(n);
    }
    // The banner must go as soon as the member is in, and not only when the token completes.
    await site.register(rejected[0]);
    expect(await site.readPage()).not.toMatch(/registrations? rejected/);
    await expectHealthy(site);
  });

  test("a wrong peer URL of the last founder", async (context) => {
    const site = await Site.open(context, needed, protocol);
    const wrong = "http://10.0.1.3:2381";
    for (const n of [1, 2]) await site.register(n);
    await site.start(3, { url: wrong });
    await site.members.get(1)?.waitForOutput(/10\.0\.1\.3:2381/);
    const replace =
      /peer URL (?:\S+ )?is wrong, stop it, run `?etcdctl (member remove \w+)`? and `?etcdctl (member add NAME --peer-urls=URL)/;
    const [, remove = "", add = ""] = await eventually(
      "the page has advice",
      async () => replace.exec(await site.readPage()) ?? undefined,
    );
    expect(await site.readPage()).toContain(`its peer URL ${wrong} is wrong`);
    expect(replace.exec(await site.runDoctor())?.[1]).toBe(remove);
    expect(await site.readPage()).not.toContain("The cluster is healthy");

    await site.wipe(3);
    // That member may have been the leader.
    await eventually("the others have a leader", () => site.runEtcdctl("endpoint", "health"));
    const change = (words: string): Promise<string> =>
      retryUntilAccepted(/unhealthy cluster/, () => site.runEtcdctl(...words.split(" ")));
    await change(remove);
    const printed = await change(add.replace("NAME", "infra3").replace("URL", getPeerUrl(3)));
    const list = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(printed)?.[1];
    await site.start(3, { bootstrap: [`--initial-cluster=${list}`, "--initial-cluster-state=existing"] });
    await expectHealthy(site);
    await expect.poll(() => site.readPage(), { timeout: 30_000 }).not.toContain(wrong);
  });

  test("wrong peer URLs of most founders", async (context) => {
    const site = await Site.open(context, needed, protocol);
    await site.register(1);
    await site.register(2, { url: "http://10.0.1.2:2381" });
    await site.start(3, { url: "http://10.0.1.3:2381" });
    await eventually("the cluster has a leader", () => site.runEtcdctl("endpoint", "health"));
    expect(await site.readPage()).toContain("check their peer URLs with quorate doctor");
    const report = await site.runDoctor();
    const updates = [2, 3].map((n) => {
      const advice = new RegExp(
        `10.0.1.${n}:2381(?:(?!2381).)*?etcdctl (member update \\w+ --peer-urls=)URL`,
      );
      return advice.exec(report)?.[1] ?? report;
    });
    for (const [at, update] of updates.entries()) {
      await site.runEtcdctl(...`${update}${getPeerUrl(at + 2)}`.split(" "));
      await site.start(at + 2);
      await eventually("the cluster has a leader", () => site.runEtcdctl("endpoint", "health"));
    }
    await expectHealthy(site);
  });

  test("a peer URL that is corrected after the token has completed", async (context) => {
    const site = await Site.open(context, needed, protocol);
    await site.register(1, { url: "http://10.0.1.1:2381" });
    await site.wipe(1);
    await site.register(2);
    await site.start(3);
    const page = await eventually(
      "the page has advice",
      async () => /member remove \w+/.exec(await site.readPage())?.[0],
    );
    const member = await site.start(1);
    await member.waitForOutput(/cluster is full/);
    expect(await site.runDoctor(1)).toContain(page);
    // etcd only logs its own text.
    const isOurs = needed.type === "found" && needed.value.command !== undefined;
    expect(member.output.includes(page)).toBe(isOurs);
  });

  test("a data directory that is emptied while the member waits", async (context) => {
    const site = await Site.open(context, needed, protocol);
    await site.register(1);
    await site.wipe(1);
    const member = await site.start(1);
    // Only our v2 client guards against a twin with the same name and peer URL. The others just register again.
    if (needed === quorateNode && protocol === "v2") {
      const [, command = ""] = await member.waitForOutput(REMOVE);
      await member.waitForExit();
      await site.lab.ok("sh", ["-c", command.replace("DISCOVERY_URL", site.url)], { place: site.place });
      await site.register(1);
    } else await member.waitForOutput(WAITING);
    expect(member.output).not.toMatch(/new (?:discovery )?token/);
    await expectHealthy(site);
  });

  test("a token that an earlier attempt has used", async (context) => {
    const site = await Site.open(context, needed, protocol);
    await expectHealthy(site);
    for (const n of ALL) await site.wipe(n);
    await (await site.start(1)).waitForOutput(/new (?:discovery )?token/);
    await site.stop(1);
    expect(await site.runDoctor(1)).toMatch(/infra1 has already registered .* start over with a new token/);

    await site.wipe(1);
    site.url = await site.service.newToken();
    await expectHealthy(site);
  });

  if (protocol === "v3")
    test("a removal after which a waiting member was not restarted", async (context) => {
      const site = await Site.open(context, needed, protocol);
      await site.register(1, { url: "http://10.0.1.11:2380" });
      await site.register(2);
      await site.stop(1);
      await site.service.curl(
        "-f",
        "-X",
        "DELETE",
        `${site.url}/${(await site.service.status(site.url)).members[0]?.id}`,
      );
      // The waiting member resumes its watch at a service that only knows of the removal from its registry.
      await site.service.restart("SIGKILL");
      for (const n of [1, 3]) await site.register(n);
      expect(await site.readPage()).toContain("must register again; restart it");
      expect(await site.runDoctor()).toContain("must register again; restart it");
      expect(site.members.get(2)?.output).not.toContain("found all needed peers");

      await site.start(2);
      await expectHealthy(site);
    });
});

test("a signed token's page shows a duplicate name until it is corrected", async (context) => {
  const site = await Site.open(context, quorateNode, "v2");
  const joinUrl = await site.service.newSignedToken();
  const startAgent = (n: number, name: string): Program =>
    site.lab.start(
      name,
      QUORATE,
      ["join", `--name=${name}`, `--address=10.0.1.${n}`, `--data-dir=data${n}`],
      {
        place: site.place,
        env: { QUORATE_JOIN_URL: joinUrl },
      },
    );
  const readPage = (): Promise<string> => site.readPage(withoutSecret(joinUrl));
  await startAgent(1, "infra1").waitForOutput(/1 of 3 founders/);
  const twin = startAgent(2, "infra1");
  await twin.waitForExit();
  const cause = /duplicate name: founder infra1 has registered at .*give this machine another --name/;
  expect(twin.output).toMatch(cause);
  expect(await readPage()).toMatch(cause);

  await startAgent(2, "infra2").waitForOutput(/2 of 3 founders/);
  expect(await readPage()).not.toContain("duplicate name");
});
