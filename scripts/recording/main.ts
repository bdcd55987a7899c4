/**
 * `npm run recording` records the README's animation, docs/images/up.svg. It runs a real `npm run up` in a
 * pseudo-terminal, and kills and restarts the leader from a second shell. `npm run recording -- FILE` writes elsewhere.
 */
import { symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { UsageError } from "#lib/errors.ts";
import { HERE, Lab } from "#test/support/lab/lab.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { renderScreen } from "#test/support/screen.ts";
import { runMain } from "../run-main.ts";
import { COLUMNS, drawRecording, type Frame, type Recording } from "./draw.ts";

const ROOT = resolve(import.meta.dirname, "../..");
/** The time that a viewer gets to read a command, and to read a change in the cluster. */
const GLANCE_MS = 700;
const READ_MS = 1700;
const TERMINALS = [
  { title: "Terminal 1", rows: 20 },
  { title: "Terminal 2", rows: 6 },
];

async function record(lab: Lab): Promise<Recording> {
  // The cluster runs in a temporary folder, so that it does not resume the one in the clone's ./quorate-up.
  for (const name of ["package.json", "node_modules", "scripts", "bin"])
    symlinkSync(join(ROOT, name), join(lab.dir, name));
  // This pipe acts as the keyboard, and never reaches its end.
  await lab.ok("mkfifo", ["keys"]);
  const command = `stty cols ${COLUMNS}; exec npm run --silent up`;
  const up = lab.start("npm run up", "sh", ["-c", `exec script -qec '${command}' /dev/null <>keys`]);
  const shell = new Shell(lab, HERE, {});

  const began = performance.now();
  const frames: Frame[] = [];
  const transcript: string[] = [];
  const addFrame = (): void => {
    // Inside the clone, `up` would print this path as `bin/quorate`.
    const output = renderScreen(up.output).map((line) => line.replaceAll(`${ROOT}/`, ""));
    const atMs = frames.length === 0 ? 0 : performance.now() - began;
    frames.push({ atMs, screens: [["$ npm run up", ...output], [...transcript]] });
  };
  const type = async (line: string): Promise<string> => {
    transcript.push(`$ ${line}`);
    addFrame();
    await sleep(GLANCE_MS);
    const [output = "", code] = (await shell.run(`${line}; echo "exit code $?"`)).split("exit code ");
    if (code !== "0") throw new Error(`${line} failed with exit code ${code}: ${output}`);
    transcript.push(...output.split("\n").slice(0, -1));
    addFrame();
    return output;
  };
  addFrame();
  up.follow(addFrame);

  // `up` skips ports that are in use, so take the endpoints from its own hint.
  const [exportEndpoints] = await up.waitForOutput(/export ETCDCTL_ENDPOINTS=\S+(?=\s)/);
  await up.waitForOutput(/Press Ctrl-C/);
  await sleep(READ_MS);
  await type(exportEndpoints);
  await type("bin/quorate ctl put greeting hello");
  await sleep(GLANCE_MS);

  const beforeKill = up.mark();
  const [killed] = (await type("bin/quorate up kill leader")).split(" ");
  await up.waitForOutput(new RegExp(`Leader: (?!${killed})`), beforeKill);
  await sleep(READ_MS);
  await type("bin/quorate ctl get greeting");
  const stillFrame = frames.length - 1;
  await sleep(GLANCE_MS);

  const beforeStart = up.mark();
  await type(`bin/quorate up start ${killed}`);
  await up.waitForOutput(new RegExp(`${killed} +follower`), beforeStart);
  await sleep(READ_MS);

  writeFileSync(join(lab.dir, "keys"), "\u0003");
  await up.waitForOutput(/stopped; restart this cluster/);
  await up.waitForExit();
  const title = "npm run up: a cluster forms, loses its leader and elects a new one";
  return { title, terminals: TERMINALS, frames, stillFrame, durationMs: performance.now() - began + READ_MS };
}

await runMain("recording", async ([file = join(ROOT, "docs/images/up.svg"), ...rest]) => {
  if (file.startsWith("-") || rest.length > 0) throw new UsageError("usage: npm run recording [-- FILE]");
  const lab = new Lab();
  try {
    const recording = await record(lab);
    writeFileSync(file, drawRecording(recording));
    process.stdout.write(`recorded ${(recording.durationMs / 1000).toFixed(1)} s in ${file}\n`);
  } finally {
    await lab.close();
  }
  return 0;
});
