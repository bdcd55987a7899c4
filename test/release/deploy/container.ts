/** Imitates a container by running its command as a process, with its variables and address. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { DEPLOY } from "./files.ts";

export interface Container {
  readonly name: string;
  /** Replaces the image's entry point. */
  readonly entrypoint?: readonly string[] | undefined;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** All containers share one network here, so each listens on its own address. */
  readonly address: string;
}

/** The programs on the image's PATH. */
const IN_IMAGE: Readonly<Record<string, string>> = {
  quorate: join(DEPLOY, "../bin/quorate"),
  node: process.execPath,
};
const VOLUME = "/var/lib/quorate";

export function startContainer(lab: Lab, place: Place, container: Container): Program {
  const { name, entrypoint = ["quorate"], args, env, address } = container;
  const volume = join(lab.dir, name);
  mkdirSync(volume, { recursive: true });
  const toLocal = (text: string): string => text.replaceAll(VOLUME, volume).replaceAll("0.0.0.0", address);
  const [command = "", ...first] = entrypoint;
  const program = IN_IMAGE[command];
  if (program === undefined) throw new Error(`the image has no ${command}`);
  return lab.start(name, program, [...first, ...args].map(toLocal), {
    place,
    env: Object.fromEntries(Object.entries(env).map(([key, value]) => [key, toLocal(value)])),
  });
}
