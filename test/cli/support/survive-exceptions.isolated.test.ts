import { expect, test } from "vitest";
import { freePort } from "#test/support/ports.ts";
import { quorate } from "./command.ts";

/** Throws from a callback as soon as the program waits for its stop signal. */
const PLANTED = `process.on("newListener", (name) => {
  if (name === "SIGTERM") setImmediate(() => { throw new Error("a planted bug"); });
});`;

test("a proxy logs an uncaught exception and runs until it is stopped", async () => {
  const { signal, stderr } = await quorate(
    ["gateway", "start", `--listen-addr=127.0.0.1:${await freePort()}`],
    {
      env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(PLANTED)}` },
      onStderr(text, child) {
        if (text.includes("please report it") && !child.killed) child.kill("SIGTERM");
      },
    },
  );
  expect(signal).toBe("SIGTERM");
  expect(stderr).toMatch(/a planted bug.*shutting down/s);
});
