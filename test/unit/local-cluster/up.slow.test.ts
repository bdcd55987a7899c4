/** `quorate up` for scripts. test/e2e/cli/up.test.ts covers the terminal. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, onTestFinished, test } from "vitest";
import { QUORATE, quorate, run } from "#test/unit/cli/support/command.ts";
import { listLeftovers, useScratch } from "./scratch.ts";

const UP = ["up", "--size=1", "--port=0"];

describe.runIf(process.platform === "linux")("quorate up", () => {
  test("--exec gives each of two commands its own cluster, standard output and exit code", async () => {
    const scratch = useScratch();
    const command = (value: string): string =>
      `Q='${QUORATE}'; "$Q" ctl put a ${value} && "$Q" up kill leader && "$Q" up start infra1 && ` +
      `"$Q" ctl get a --print-value-only && echo "$ETCD_DISCOVERY" && exit ${value}`;
    const outcomes = await Promise.all(["3", "4"].map((value) => quorate([...UP, "--exec", command(value)])));
    for (const [at, { code, stdout, stderr }] of outcomes.entries()) {
      expect({ code, stderr }).toEqual({ code: 3 + at, stderr: "" });
      const url = String.raw`http://127\.0\.0\.1:\d+/[0-9a-f]{32}`;
      expect(stdout).toMatch(new RegExp(`^OK\ninfra1 killed\ninfra1 started\n${3 + at}\n${url}\n$`));
    }
    expect(listLeftovers(scratch)).toEqual([]);
  });

  test("--exec forwards SIGTERM to the shell's programs, lets them finish, and exits with 143", async () => {
    const scratch = useScratch();
    const program = `trap '"$0" ctl put a b; exit' TERM; echo ready >&2; while :; do sleep 1; done`;
    const { code, stdout } = await quorate(
      [...UP, "--exec", `sh -c "$PROGRAM" '${QUORATE}'; echo not reached`],
      {
        env: { PROGRAM: program },
        onStderr: (text, child) => text === "ready\n" && child.kill("SIGTERM"),
      },
    );
    expect({ code, stdout }).toEqual({ code: 143, stdout: "OK\n" });
    expect(listLeftovers(scratch)).toEqual([]);
  });

  test("--json prints one line, and `up kill` finds the temporary cluster of its working directory", async () => {
    const scratch = useScratch();
    const up = spawn(QUORATE, [...UP, "--json"], { stdio: ["ignore", "pipe", "inherit"] });
    onTestFinished(() => void up.kill("SIGKILL"));
    const lines: string[] = [];
    await once(
      createInterface(up.stdout).on("line", (line) => lines.push(line)),
      "line",
    );
    const { endpoints, members, url } = JSON.parse(lines[0] ?? "") as Record<string, unknown[]>;
    expect(members).toEqual([{ name: "infra1", clientUrl: endpoints?.[0], isProxy: false }]);
    expect((await fetch(String(url))).status).toBe(200);
    expect((await quorate(["up", "kill", "leader"])).stdout).toBe("infra1 killed\n");
    up.kill("SIGINT");
    expect(await once(up, "close")).toEqual([0, null]);
    expect(lines).toHaveLength(1);
    expect(listLeftovers(scratch)).toEqual([]);
  });

  test("status follows the cluster from healthy to down, inside --exec and by its directory", async () => {
    const dataDir = join(useScratch(), "cluster");
    const command = `Q='${QUORATE}'; "$Q" status; echo "code $?"; "$Q" up kill infra1
      QUORATEUP_DIR= "$Q" status --data-dir '${dataDir}' --json; echo "code $?"`;
    const { stdout } = await quorate([...UP, "--data-dir", dataDir, "--exec", command]);
    const [, json = ""] =
      /\ninfra1 +leader .*\n\nThe local cluster in \S+ is healthy\.\ncode 0\ninfra1 killed\n([^]*)code 4\n$/.exec(
        stdout,
      ) ?? [];
    expect(json, `the output was: ${stdout}`).not.toBe("");
    expect(JSON.parse(json)).toMatchObject({
      state: "down",
      machines: [{ name: "discovery" }, { name: "infra1", role: "ended" }],
    });
  });

  test("--rm deletes only the cluster's own files from a --data-dir, whatever its name", async () => {
    const scratch = useScratch();
    const real = join(scratch, "real");
    const link = join(scratch, "a #1?");
    mkdirSync(real);
    symlinkSync(real, link);
    const command = `: > '${link}/notes.txt'; '${QUORATE}' up kill infra1/x; '${QUORATE}' up kill infra1`;
    const { stdout, stderr } = await quorate([...UP, "--rm", "--data-dir", link, "--exec", command]);
    expect(stderr).toContain('unknown name "infra1/x"');
    expect(stdout).toBe("infra1 killed\n");
    expect(readdirSync(link)).toEqual(["notes.txt"]);
  });

  test("stops without an error when the reader of its output leaves", async () => {
    const scratch = useScratch();
    const outcome = await run("sh", ["-c", '"$@" | head -1', "sh", QUORATE, ...UP, "--rm"]);
    expect(outcome.stderr).toBe("");
    expect(listLeftovers(scratch)).toEqual([]);
  });
});
