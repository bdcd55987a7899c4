/**
 * Runs a document's commands in a shell and checks their output. The shell starts in an empty folder and a network
 * namespace. Its PATH has `quorate`, `etcd`, `etcdctl`, `node` and the tools that `npm start` needs.
 */
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { TestContext } from "vitest";
import { automation, EXAMPLES, prepareAutomation } from "./automation.ts";
import { etcd34, etcd35, etcd36, etcd37, findProgram, requireBoth, requireFound } from "./binaries.ts";
import { PATIENT_VARIABLES } from "./etcd.ts";
import { kubernetes } from "./kubernetes.ts";
import { type Lab, openLab } from "./lab.ts";
import { namespaces, openNamespace } from "./namespace.ts";
import { Print } from "./print.ts";
import { WAIT_TIMEOUT_MS } from "./program.ts";
import { Shell } from "./shell.ts";
import { extractCommands } from "./typed.ts";

const ROOT = join(import.meta.dirname, "../../..");
const FAILED = "the command failed with exit code";
/** Matches an assignment from a command. If it fails, it may print nothing, just as if it had succeeded. */
const ASSIGNMENT = /^\w+=\$\(.*\)$/;

/** Runs the examples for etcd 3.6 and 3.7. Debian has neither, so the node stands in unless one is installed. */
const NEWEST_ETCD = [etcd37, etcd36].find((each) => each.type === "found")?.value.etcd ?? "quorate node";

const needed = namespaces.type === "missing" ? namespaces : requireBoth(etcd34, findProgram("dig"));

/** Returns the nodes' last output, for a failure message. */
function readLogTails(lab: Lab): string {
  const logs = readdirSync(lab.dir).filter((name) => name.endsWith(".log"));
  return logs
    .map((name) => {
      const lines = readFileSync(join(lab.dir, name), "utf8").trimEnd().split("\n").slice(-8);
      return [`--- ${name}`, ...lines.map((line) => line.slice(0, 400))].join("\n");
    })
    .join("\n");
}

export interface Mismatch {
  readonly typed: string;
  readonly expected: string;
  readonly printed: string;
}

/** Gets each command whose output has matched. */
type TypedListener = (command: string, printed: string) => void;

/** Runs the document's commands, and returns the first one whose output differs from the document, if any. */
export async function typeDocument(context: TestContext, markdown: string): Promise<Mismatch | undefined> {
  const [lab, [etcd]] = openLab(context, needed);
  if (/^\$ kube-apiserver /m.test(markdown)) {
    const { apiServer, kubectl } = requireFound(context, kubernetes);
    symlinkSync(apiServer, join(lab.dir, "kube-apiserver"));
    symlinkSync(kubectl, join(lab.dir, "kubectl"));
  }
  if (markdown.includes("etcd-3.5")) {
    const program = requireFound(context, etcd35).etcd;
    // The program may be a script that finds its files next to itself, so a link would not work.
    writeFileSync(join(lab.dir, "etcd-3.5"), `#!/bin/sh\nexec "${program}" "$@"\n`, {
      mode: 0o755,
    });
  }
  const variables = { ...PATIENT_VARIABLES, NEWEST_ETCD };
  if (/^\$ tofu /m.test(markdown)) {
    const programs = requireFound(context, automation);
    symlinkSync(programs.tofu, join(lab.dir, "tofu"));
    symlinkSync(EXAMPLES, join(lab.dir, "examples"));
    Object.assign(variables, await prepareAutomation(lab, programs));
  }
  const addresses = ["10.0.1.10", "10.0.1.11", "10.0.1.12"];
  const place = await openNamespace(lab, { addresses, nameserver: "127.0.0.1" });
  symlinkSync(etcd.etcd, join(lab.dir, "etcd"));
  symlinkSync(etcd.etcdctl, join(lab.dir, "etcdctl"));
  for (const name of ["node_modules", "package.json", "scripts", "bin", "dist", "deploy"])
    symlinkSync(join(ROOT, name), join(lab.dir, name));
  const path = [lab.dir, join(ROOT, "bin"), dirname(process.execPath), process.env["PATH"]];
  const shell = new Shell(lab, place, { ...variables, PATH: path.join(":") });
  const surprise = await typeInto(shell, markdown);
  if (surprise !== undefined) console.error(readLogTails(lab));
  return surprise;
}

/** Like `typeDocument`, in a prepared shell. Each command must also succeed, because `…` would match its error. */
export function typeStrictly(
  shell: Shell,
  markdown: string,
  onTyped?: TypedListener,
): Promise<Mismatch | undefined> {
  // Programs such as apt would read the next commands from standard input.
  const run = (command: string) => shell.run(`{ ${command}\n} < /dev/null 2>&1 || echo ${FAILED} $?`);
  return typeInto({ run: async (command) => (await run(command)).replaceAll("\r", "") }, markdown, onTyped);
}

async function typeInto(
  shell: Pick<Shell, "run">,
  markdown: string,
  onTyped?: TypedListener,
): Promise<Mismatch | undefined> {
  const print = new Print();
  const matches = (output: string, page: string) => !output.includes(FAILED) && print.matches(output, page);
  // Some programs, such as vitest, colour their output even without a terminal.
  const run = async (command: string) => stripVTControlCharacters(await shell.run(command));
  for (const { command, expected, isWait } of extractCommands(markdown)) {
    const typed = print
      .command(command)
      .replace(/# runs until Ctrl-C$/, ">> terminal.log 2>&1 &")
      .replace(ASSIGNMENT, (assignment) => `${assignment} || echo ${FAILED} $?`);
    const deadline = Date.now() + WAIT_TIMEOUT_MS;
    let printed = await run(typed);
    for (let attempt = 1; !matches(printed, expected); attempt++) {
      if (!isWait || Date.now() >= deadline) return { typed, expected, printed };
      // The pauses grow, because most commands start a program.
      printed = await run(`sleep ${Math.min(attempt * 3, 10) / 10}; ${typed}`);
    }
    onTyped?.(command, printed);
  }
  return undefined;
}
