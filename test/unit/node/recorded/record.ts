/** Records the fixtures in this folder from the releases in `ETCD_36` and `ETCD_37`. See README.md. */
import { once } from "node:events";
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream";
import { gzipSync } from "node:zlib";
import { type EtcdBinaries, etcd36, etcd37 } from "#test/support/lab/binaries.ts";
import { etcdctl, type Member, READY, startMember, waitForClusterVersion } from "#test/support/lab/etcd.ts";
import { Lab } from "#test/support/lab/lab.ts";

/** The replaying node dials these addresses, so no other test may use them. */
const LEADER = "127.17.0.1";
const LEARNER = "127.17.0.2";
const PORTS = { clientPort: 1779, peerPort: 1780, listenPeerPort: 1781 };
const peerUrl = (host: string): string => `http://${host}:${PORTS.peerPort}`;
/** How much of the WAL segment to record. The rest of the preallocated segment is zeros. */
const WAL_BYTES = 16_384;

type Files = Record<string, Buffer | string | undefined>;

/** Forwards a member's peer port. @returns The bodies of POST requests and GET responses, by path without the id. */
async function tap(lab: Lab, host: string): Promise<Map<string, Buffer>> {
  const bodies = new Map<string, Buffer>();
  const server = createServer((incoming, outgoing) => {
    const { method, url: path = "", headers } = incoming;
    const key = path.split("/", 4).join("/");
    const keep = (chunk: Buffer): unknown =>
      bodies.set(key, Buffer.concat([bodies.get(key) ?? Buffer.of(), chunk]));
    const forwarded = request({ host, port: PORTS.listenPeerPort, method, path, headers }, (response) => {
      outgoing.writeHead(response.statusCode ?? 502, response.headers).flushHeaders();
      if (response.statusCode === 200) response.on("data", keep);
      pipeline(response, outgoing, () => undefined);
    });
    incoming
      .on("data", keep)
      .pipe(forwarded)
      .on("error", () => outgoing.destroy());
  });
  lab.onClose(() => server.close().closeAllConnections());
  await once(server.listen(PORTS.peerPort, host), "listening");
  return bodies;
}

async function record(lab: Lab, etcd: EtcdBinaries): Promise<Files> {
  const atLeader = await tap(lab, LEADER);
  const atLearner = await tap(lab, LEARNER);
  const start = async (name: string, host: string, ...flags: string[]): Promise<Member> => {
    const member = await startMember(lab, etcd, { name, host, flags, ...PORTS });
    await member.program.waitForOutput(READY);
    await waitForClusterVersion(member.clientUrl);
    return member;
  };
  const cluster = `--initial-cluster=leader=${peerUrl(LEADER)}`;
  const leader = await start(
    "leader",
    LEADER,
    cluster,
    "--snapshot-count=10",
    "--snapshot-catchup-entries=1",
  );
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [leader.clientUrl], "3", ...args);
  for (let at = 0; at < 8; at++) await ctl("put", `key-${at % 3}`, `value-${at}`);
  await ctl("member", "add", "learner", "--learner", "--peer-urls", peerUrl(LEARNER));
  const learner = await start(
    "learner",
    LEARNER,
    `${cluster},learner=${peerUrl(LEARNER)}`,
    "--initial-cluster-state=existing",
  );
  await ctl("del", "key-0");
  await ctl("compact", "--physical", "5");
  await ctl("put", "last", "word");
  const files: Files = {
    "hashkv.json": await ctl("endpoint", "hashkv", "-w", "json"),
    "version.json": await (await fetch(`${leader.peerUrl}/version`)).text(),
    "members.json": await (await fetch(`${leader.peerUrl}/members`)).text(),
  };
  for (const { program } of [learner, leader]) await program.stop();
  for (const path of globSync("member/*/{db,*.snap,*.wal}", { cwd: leader.dataDir }))
    files[path] = readFileSync(join(leader.dataDir, path)).subarray(
      0,
      path.endsWith(".wal") ? WAL_BYTES : undefined,
    );
  const [message, msgapp] = ["message", "msgapp"].map((type) => atLeader.get(`/raft/stream/${type}`));
  return { ...files, message, msgapp, snapshot: atLearner.get("/raft/snapshot") };
}

function save(folder: string, files: Files): void {
  rmSync(folder, { recursive: true, force: true });
  for (const [name, content] of Object.entries(files)) {
    if (content === undefined) throw new Error(`etcd sent no ${name}`);
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, `${name}.gz`), gzipSync(content));
  }
}

for (const found of [etcd36, etcd37]) {
  if (found.type === "missing") throw new Error(found.reason);
  const lab = new Lab();
  try {
    save(join(import.meta.dirname, found.value.version), await record(lab, found.value));
  } finally {
    await lab.close();
  }
}
