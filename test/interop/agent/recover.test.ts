/** `quorate recover` with real etcd under `quorate join`, and with `quorate node`. The variants need ETCD_37. */
import { readdirSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import {
  both,
  type EtcdBinaries,
  etcd34,
  etcd35,
  etcd36,
  etcd37,
  type Found,
  QUORATE,
} from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { allReady, type Member, PATIENT, startMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { asNode, reported, underJoin } from "./under-join.ts";

interface Variant {
  readonly etcd: Found<EtcdBinaries>;
  /** The machines that run `quorate node`. */
  readonly nodes: string;
  readonly isSecure?: boolean;
  /** Without a service manager, nobody starts a machine's command again. */
  readonly isUnmanaged?: boolean;
  /** Runs the survivor as process 1, as in a container. It needs root. */
  readonly isInit?: boolean;
}

/** A process group for each machine, so that its side process ends with the test. */
const OWN_GROUP: Place = { wrap: (command, args) => ["setsid", [command, ...args]] };
const AS_INIT: Place = {
  wrap: (command, args) => OWN_GROUP.wrap("unshare", ["--pid", "--fork", command, ...args]),
};

class Machines {
  readonly lab: Lab;
  readonly etcd: EtcdBinaries;
  readonly #variant: Variant;
  readonly flags: string[] = ["--bcrypt-cost=4"];
  readonly env: Record<string, string> = {};
  joinUrl = "";

  constructor(context: TestContext, variant: Variant) {
    [this.lab, this.etcd] = openLab(context, variant.etcd);
    this.#variant = variant;
  }

  async open(size: number): Promise<Quorate> {
    const service = await Quorate.start(this.lab);
    this.joinUrl = await service.newSignedToken(size);
    if (this.#variant.isSecure !== true) return service;
    const authority = await makeAuthority(this.lab);
    const { cert, key } = await authority.issue("member", ["IP:127.0.0.1"]);
    for (const side of ["", "peer-"])
      this.flags.push(
        `--${side}cert-file=${cert}`,
        `--${side}key-file=${key}`,
        `--${side}trusted-ca-file=${authority.ca}`,
        `--${side}client-cert-auth`,
      );
    Object.assign(this.env, {
      ETCDCTL_CACERT: authority.ca,
      ETCDCTL_CERT: cert,
      ETCDCTL_KEY: key,
      ETCDCTL_USER: "root:secret",
    });
    return service;
  }

  /** @param earlier The machine's ports and disk. */
  async start(name: string, earlier?: Member, ...more: string[]): Promise<Member> {
    const kind = this.#variant.nodes.includes(name) ? asNode : underJoin;
    const scheme = this.#variant.isSecure === true ? "https" : "http";
    const options = {
      ...earlier,
      name,
      scheme,
      env: this.env,
      place: this.#variant.isInit === true && name === "a" ? AS_INIT : OWN_GROUP,
    } as const;
    const member = await startMember(this.lab, kind(this.etcd, this.joinUrl), {
      ...options,
      flags: [...this.flags, ...more],
    });
    const kill = (): void => {
      try {
        process.kill(-(member.program.pid ?? Number.NaN), "SIGKILL");
      } catch {
        // The machine was stopped before.
      }
    };
    onTestFinished(kill);
    return member;
  }

  /** Does what systemd does once the side process has killed etcd. A node keeps its process. */
  async manage(member: Member): Promise<Member> {
    await member.program.says(/stopping for a recovery/);
    if (this.#variant.isUnmanaged === true || this.#variant.nodes.includes(member.name)) return member;
    await eventually("etcd is killed", () =>
      Promise.resolve()
        .then(() => process.kill(member.program.pid ?? 0, 0))
        .then(
          () => undefined,
          () => true,
        ),
    );
    return this.start(member.name, member);
  }

  ctl({ clientUrl }: Member, ...args: string[]): Promise<string> {
    const env = { ...this.env, ...(/^3\.[45]/.test(this.etcd.version) && { ETCDCTL_API: "3" }) };
    return this.lab.ok(this.etcd.etcdctl, [`--endpoints=${clientUrl}`, ...PATIENT[3], ...args], { env });
  }

  async addRoot(member: Member): Promise<void> {
    await this.ctl(member, "user", "add", "root:secret");
    await this.ctl(member, "role", "add", "root");
    await this.ctl(member, "user", "grant-role", "root", "root");
    if (this.#variant.isSecure === true) await this.ctl(member, "auth", "enable");
  }

  recover(...flags: string[]): ReturnType<Lab["run"]> {
    return this.lab.run(QUORATE, ["recover", "--discovery", this.joinUrl, "--wait=1s", ...flags]);
  }
}

const withNew = (etcd: Found<EtcdBinaries>): Found<EtcdBinaries> => {
  const found = both(etcd37, etcd);
  return found.type === "missing" ? found : etcd;
};

test.for<[string, Variant]>([
  ["etcd 3.5 and a node", { etcd: etcd35, nodes: "b" }],
  ["etcd 3.4", { etcd: withNew(etcd34), nodes: "" }],
  ["etcd 3.4, TLS and users", { etcd: withNew(etcd34), nodes: "", isSecure: true }],
  ["etcd 3.5, TLS and users", { etcd: withNew(etcd35), nodes: "", isSecure: true }],
  ["etcd 3.5 and no service manager", { etcd: withNew(etcd35), nodes: "", isUnmanaged: true }],
  ["etcd 3.5 in a container", { etcd: withNew(etcd35), nodes: "", isUnmanaged: true, isInit: true }],
  ["etcd 3.6", { etcd: etcd36, nodes: "" }],
  ["etcd 3.6, TLS and users", { etcd: etcd36, nodes: "", isSecure: true }],
  ["etcd 3.7", { etcd: etcd37, nodes: "" }],
  ["etcd 3.7, TLS and users", { etcd: etcd37, nodes: "", isSecure: true }],
  ["nodes", { etcd: withNew(etcd35), nodes: "ab" }],
  ["nodes, TLS and users", { etcd: withNew(etcd35), nodes: "ab", isSecure: true }],
])(
  "a survivor restores the quorum with its keys, leases and users, and an old member rejoins: %s",
  async ([, variant], context) => {
    const machines = new Machines(context, variant);
    await machines.open(2);
    const [a, b] = await Promise.all([machines.start("a"), machines.start("b")]);
    await allReady([a, b]);
    await machines.addRoot(a);
    const [, lease = ""] = /lease (\w+)/.exec(await machines.ctl(a, "lease", "grant", "3600")) ?? [];
    await machines.ctl(a, "put", "key", "before", `--lease=${lease}`);
    const before = await reported(machines.joinUrl, "a", "b");
    await b.program.stop("SIGKILL");

    const [{ code, output }, survivor] = await Promise.all([machines.recover("--yes"), machines.manage(a)]);
    expect({ code, output }).toEqual({
      code: 0,
      output: expect.stringMatching(
        /b +member \w+ does not answer\nPlan: a starts a new cluster from its data .*Recovered: .* Start 1 more/s,
      ),
    });
    // The old member returns with a flag that somebody has left behind.
    const returned = await machines.start("b", b, "--force-new-cluster");
    await returned.program.says(/ignoring --force-new-cluster/);
    const after = await reported(machines.joinUrl, "a", "b");
    expect(after).toMatchObject({ generation: 2, replaces: [before.clusterId] });
    for (const { dataDir } of [a, b])
      expect(readdirSync(dataDir).toSorted()).toEqual([expect.stringMatching(/^aside-/), "member"]);

    expect(await machines.ctl(returned, "get", "key", "--print-value-only")).toBe("before");
    expect(await machines.ctl(returned, "lease", "timetolive", lease, "--keys")).toContain("keys([key])");
    expect(await machines.ctl(returned, "user", "get", "root")).toContain("Roles: root");
    expect(await machines.ctl(survivor, "put", "key", "after", "-w", "fields")).toMatch(
      /"Revision" : 2000000000\d{3}\n/,
    );
    await expect(machines.ctl(survivor, "get", "key", "--rev=3")).rejects.toThrow(/has been compacted/);
  },
);

test.for<[string, Variant]>([
  ["etcd 3.5 and a node", { etcd: etcd35, nodes: "a" }],
  ["etcd 3.4, TLS and users", { etcd: withNew(etcd34), nodes: "", isSecure: true }],
  ["etcd 3.6", { etcd: etcd36, nodes: "" }],
  ["etcd 3.7, TLS and users", { etcd: etcd37, nodes: "", isSecure: true }],
  ["etcd 3.7 and a node", { etcd: etcd37, nodes: "b" }],
])(
  "a new machine restores the newest intact backup, although the service has lost the token: %s",
  async ([, variant], context) => {
    const machines = new Machines(context, variant);
    const service = await machines.open(1);
    const folder = join(machines.lab.dir, "backups");
    Object.assign(machines.env, { QUORATE_BACKUP_TO: folder, ETCD_BACKUP_TO: folder });
    const often = {
      QUORATE_BACKUP_INTERVAL: "1s",
      ETCD_BACKUP_INTERVAL: "1s",
      QUORATE_BACKUP_KEEP: "999",
      ETCD_BACKUP_KEEP: "999",
    };
    Object.assign(machines.env, often);
    const a = await machines.start("a");
    await allReady([a]);
    await machines.addRoot(a);
    /** Waits for a backup with the new value. @returns the revision of the write. */
    const putAndBackUp = async (value: string): Promise<number> => {
      const revision = Number(
        /"Revision" : (\d+)/.exec(await machines.ctl(a, "put", "key", value, "-w", "fields"))?.[1],
      );
      await eventually("there is a backup", () => Promise.resolve(backupsFrom(revision)[0]));
      return revision;
    };
    const backupsFrom = (revision: number): string[] =>
      readdirSync(folder).filter((name) => Number(/-r(\d+)-.*backup$/.exec(name)?.[1]) >= revision);
    await putAndBackUp("kept");
    const lost = await putAndBackUp("lost");
    await a.program.stop("SIGKILL");
    for (const name of backupsFrom(lost)) truncateSync(join(folder, name), 1000);
    await service.loseRegistry();

    const b = await machines.start("b");
    await b.program.says(/waiting to join the cluster/);
    expect(await machines.recover("--yes")).toMatchObject({
      code: 1,
      output: expect.stringContaining("add --size"),
    });
    expect(await machines.recover("--size=1")).toMatchObject({
      code: 1,
      output: expect.stringMatching(/Lost: every write since .*the plan was not accepted/s),
    });
    expect(await machines.recover("--yes")).toMatchObject({
      code: 0,
      output: expect.stringMatching(/Plan: b starts a new cluster from its backup .*Recovered/s),
    });
    expect(await machines.ctl(b, "get", "key", "--print-value-only")).toBe("kept");
    expect(await machines.ctl(b, "user", "get", "root")).toContain("Roles: root");
  },
);
