import type { ChildProcess } from "node:child_process";
import { expect, test } from "vitest";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { quorate } from "./command.ts";

const PLANTED = `process.on("SIGUSR2", () => { throw new Error("a planted bug"); });`;

test("a proxy logs an uncaught exception and runs until it is stopped", async () => {
  const sent = new Set<NodeJS.Signals>();
  const send = (name: NodeJS.Signals, child: ChildProcess): void => {
    if (!sent.has(name)) child.kill(name);
    sent.add(name);
  };
  const { signal, stderr } = await quorate(
    [
      "node",
      "--proxy=on",
      `--data-dir=${createTemporaryFolder()}`,
      `--listen-client-urls=http://127.0.0.1:${await getFreePort()}`,
      "--initial-cluster=m=http://127.0.0.1:1",
    ],
    {
      env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(PLANTED)}` },
      onStderr(text, child) {
        if (text.includes("please report it")) send("SIGTERM", child);
        else if (text.includes("ready to proxy client requests")) send("SIGUSR2", child);
      },
    },
  );
  expect(signal).toBe("SIGTERM");
  expect(stderr).toMatch(/a planted bug.*shutting down/s);
});
