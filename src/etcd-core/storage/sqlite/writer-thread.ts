/** The entry point of the thread that writes a backend's file, started by writer-host.ts. */
import { flushCompileCache } from "node:module";
import { parentPort, workerData } from "node:worker_threads";
import { must } from "#lib/assert.ts";
import { BackendWriter } from "./backend-writer.ts";
import type { WriterCommand, WriterData, WriterMessage } from "./writer-protocol.ts";

const port = must(parentPort, () => "this file must run as a worker thread");
const writer = new BackendWriter(workerData as WriterData, (message) => port.postMessage(message));
port.postMessage({ type: "ready" } satisfies WriterMessage);

port.on("message", (command: WriterCommand) => {
  writer.handle(command);
  if (command.type === "close") port.close();
});

// Otherwise the compile cache is written only if the thread exits normally.
flushCompileCache();
