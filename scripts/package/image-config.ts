/**
 * Reads the image's settings from the Dockerfile, so that they are the same whether the image is built with or without
 * Docker.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "#lib/assert.ts";
import { root } from "../tools.ts";

const DOCKERFILE = readFileSync(join(root, "deploy/container/Dockerfile"), "utf8").replaceAll("\\\n", "");

/** The `config` object of an OCI image, with Docker's extension for health checks. */
export interface ImageConfig extends Readonly<Record<string, unknown>> {
  readonly User: string;
  readonly WorkingDir: string;
}

export function imageConfig(): ImageConfig {
  return {
    User: after("USER "),
    WorkingDir: after("WORKDIR "),
    Env: after("ENV ").split(" "),
    Volumes: setOf(after("VOLUME ")),
    ExposedPorts: setOf(after("EXPOSE ")),
    Entrypoint: listOf(after("ENTRYPOINT ")),
    Cmd: listOf(after("CMD ")),
    Healthcheck: {
      Test: ["CMD", ...listOf(after("HEALTHCHECK .* CMD "))],
      Interval: nanosOf("interval"),
      Timeout: nanosOf("timeout"),
      StartPeriod: nanosOf("start-period"),
    },
  };
}

/** Returns the rest of the last line that begins with the pattern. */
function after(pattern: string): string {
  const rest = new RegExp(`[^]*^${pattern}(.+)`, "m").exec(DOCKERFILE)?.[1];
  return must(rest, () => `the Dockerfile has no line that matches ${pattern}`);
}

const listOf = (json: string): string[] => JSON.parse(json) as string[];
const setOf = (words: string): object => Object.fromEntries(words.split(" ").map((word) => [word, {}]));
const nanosOf = (flag: string): number =>
  Number.parseInt(after(`HEALTHCHECK .*--${flag}=(?=\\d+s)`), 10) * 1e9;
