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

export function readImageConfig(): ImageConfig {
  return {
    User: readTextAfter("USER "),
    WorkingDir: readTextAfter("WORKDIR "),
    Env: readTextAfter("ENV ").split(" "),
    Volumes: parseSet(readTextAfter("VOLUME ")),
    ExposedPorts: parseSet(readTextAfter("EXPOSE ")),
    Entrypoint: parseList(readTextAfter("ENTRYPOINT ")),
    Cmd: parseList(readTextAfter("CMD ")),
    Healthcheck: {
      Test: ["CMD", ...parseList(readTextAfter("HEALTHCHECK .* CMD "))],
      Interval: readHealthcheckNanos("interval"),
      Timeout: readHealthcheckNanos("timeout"),
      StartPeriod: readHealthcheckNanos("start-period"),
    },
  };
}

/** Returns the rest of the last line that begins with the pattern. */
function readTextAfter(pattern: string): string {
  const rest = new RegExp(`[^]*^${pattern}(.+)`, "m").exec(DOCKERFILE)?.[1];
  return must(rest, () => `the Dockerfile has no line that matches ${pattern}`);
}

const parseList = (json: string): string[] => JSON.parse(json) as string[];
const parseSet = (words: string): object => Object.fromEntries(words.split(" ").map((word) => [word, {}]));
const readHealthcheckNanos = (flag: string): number =>
  Number.parseInt(readTextAfter(`HEALTHCHECK .*--${flag}=(?=\\d+s)`), 10) * 1e9;
