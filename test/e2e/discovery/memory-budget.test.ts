/** Real etcd survives a full memory budget, even if it shares its address with the client that fills it. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { startMember, WAITING, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

/** The smallest budget has room for about 380 long polls without TLS. */
const FLAGS = ["--memory-limit=1", "--client-limit=0"];
const FLOOD_POLLS = 1000;

async function createToken(service: Quorate): Promise<URL> {
  return new URL(await (await fetch(`${service.url}/new?size=3`)).text());
}

/** Opens long polls until everything that was open before has had to give way. */
async function flood(service: Quorate): Promise<void> {
  const { port, pathname } = await createToken(service);
  const sockets: Socket[] = [];
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  while (sockets.length < FLOOD_POLLS) {
    const socket = connect(Number(port), "127.0.0.1").on("error", () => undefined);
    socket.write(`GET ${pathname}?wait=true HTTP/1.1\r\nHost: q\r\n\r\n`);
    sockets.push(socket);
    await once(socket, "data");
  }
}

/** Only what has been open for five seconds is sure to give way. Until then, it might be a registration. */
async function floodUntil(service: Quorate, isDone: () => boolean | Promise<boolean>): Promise<void> {
  do await flood(service);
  while (!(await isDone()));
}

function listSockets({ pid }: Program): string[] {
  const files = spawnSync("ls", ["-l", `/proc/${pid}/fd`], { encoding: "utf8" }).stdout;
  return files.match(/socket:\[\d+\]/g) ?? [];
}

test.for(selectPrograms("etcd 3.5", "etcd 3.4"))(
  "%s boots although its long poll is cut off to free memory",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const service = await Quorate.start(lab, { flags: FLAGS });
    const flags = [`--discovery=${(await createToken(service)).href}`];
    const first = await startMember(lab, etcd, { name: "m1", flags });
    await first.program.waitForOutput(WAITING);
    await floodUntil(service, () => /error while waiting for|error #0/.test(first.program.output));

    const others = await Promise.all(["m2", "m3"].map((name) => startMember(lab, etcd, { name, flags })));
    await Promise.all([flood(service), waitUntilReady([first, ...others])]);
    const lines = service.program.output.split("\n").filter((line) => line.includes("is being limited"));
    expect(lines).toEqual([expect.stringMatching(/127\.0\.0\.0\/24.*--memory-limit/)]);
  },
);

test("etcd's v3 client resumes a watch whose connection is closed to free memory", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const service = await Quorate.start(lab, { flags: FLAGS });
  const url = await createToken(service);
  const register = (id: string): Promise<Response> =>
    fetch(`${url.href}/${id}`, {
      method: "PUT",
      body: new URLSearchParams({ value: `${id}=http://10.0.0.1:${id}` }),
    });
  const watch = ["watch", "--prefix", "--rev=1", `/_etcd/registry${url.pathname}/members/`];
  const etcdctl = lab.start("etcdctl", etcd.etcdctl, [`--endpoints=${service.url}`, ...watch]);
  await register("1001");
  await etcdctl.waitForOutput(/1001=http/);
  const before = listSockets(etcdctl);
  await floodUntil(service, () => before.some((socket) => !listSockets(etcdctl).includes(socket)));
  await register("1002");
  await etcdctl.waitForOutput(/1002=http/);
  expect(etcdctl.output.match(/\d+(?==http)/g)).toEqual(["1001", "1002"]);
});
