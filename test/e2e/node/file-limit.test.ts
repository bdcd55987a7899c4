/** A node whose file descriptors run out. */
import { once } from "node:events";
import { readdirSync, statSync } from "node:fs";
import { Agent, type IncomingMessage, request } from "node:http";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { findProgram, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { type Member, startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";

const NEEDED = requireBoth(quorateNode, findProgram("prlimit"));
/** Large enough to need the database's thread. */
const PUT = { key: btoa("key"), value: btoa("v".repeat(20_000)) };

async function holdConnections(lab: Lab, port: number, count: number): Promise<void> {
  const sockets: Socket[] = Array.from({ length: count }, () =>
    connect(port, "127.0.0.1").on("error", () => {}),
  );
  lab.onClose(() => sockets.map((socket) => socket.destroy()));
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
}

/** Other descriptors are left out, because their number depends on the node's threads and on what it has inherited. */
function countSockets({ program }: Member): number {
  const folder = `/proc/${program.pid}/fd`;
  // A descriptor may be closed before it is examined.
  const files = readdirSync(folder).map((fd) => statSync(`${folder}/${fd}`, { throwIfNoEntry: false }));
  return files.filter((file) => file?.isSocket() === true).length;
}

/**
 * Describes the node's threads and connections for a failure report, because its log does not show whether it is
 * blocked, spins, or has dropped its connections.
 */
async function describeState(lab: Lab, { program, peerPort }: Member): Promise<string> {
  const threads = await lab.run("ps", ["-Lo", "stat,wchan:32,time,comm", "-p", `${program.pid}`]);
  const backlog = await lab.run("ss", ["-ltn", `sport = :${peerPort}`]);
  return `the peer port has reported no rejection\n${threads.output}${backlog.output}`;
}

test("idle connections to two ports leave a reserve of descriptors", async (context) => {
  const [lab, [quorate, prlimit]] = openLab(context, NEEDED);
  const limited = { ...quorate, etcd: prlimit, command: ["--nofile=400", quorate.etcd, "node"] };
  const member = await startSingleMember(lab, limited, "m");
  const socketsBefore = countSockets(member);
  await holdConnections(lab, member.clientPort, 300);
  await member.program.waitForOutput(/too many open connections/);
  const mark = member.program.mark();
  await holdConnections(lab, member.peerPort, 300);
  await member.program.waitForOutput(/too many open connections/, mark).catch(async (cause: unknown) => {
    throw new Error(await describeState(lab, member), { cause });
  });
  // The limit of 400 leaves 225 connections for clients and 75 for peers. One more is open while it replaces another.
  expect(countSockets(member) - socketsBefore).toBeLessThanOrEqual(225 + 75 + 1);
});

test("a node without descriptors for its database's thread keeps writing, and starts it later", async (context) => {
  const [lab, [quorate, prlimit]] = openLab(context, NEEDED);
  const member = await startSingleMember(lab, quorate, "m");
  const limit = (count: number): Promise<string> =>
    lab.ok(prlimit, [`--pid=${member.program.pid}`, `--nofile=${count}:`]);
  // All requests share one connection, because the node cannot accept another.
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  lab.onClose(() => agent.destroy());
  const post = async (path: string, body: object = {}): Promise<string> => {
    const sent = request(`${member.clientUrl}/v3/${path}`, { method: "POST", agent }).end(
      JSON.stringify(body),
    );
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    return `${response.statusCode} ${await text(response)}`;
  };
  await post("maintenance/status");
  await limit(3);
  expect(await post("kv/put", PUT)).toMatch(/^200 /);
  expect(await post("maintenance/defragment")).toContain("cannot start the database's thread");
  await limit(1000);
  expect(await post("maintenance/defragment")).toMatch(/^200 /);
  expect(await post("kv/range", { key: PUT.key })).toContain(PUT.value);
});
