/** The entry point of a view's thread, started by sqlite-view.ts. */
import { parentPort, workerData } from "node:worker_threads";
import { must } from "#lib/assert.ts";
import { type ViewCommand, type ViewData, ViewReader } from "./view-reader.ts";

const port = must(parentPort, () => "this file must run as a worker thread");
const reader = new ViewReader(workerData as ViewData, (reply) => port.postMessage(reply));

port.on("message", (command: ViewCommand) => {
  reader.handle(command);
  if (command.type === "close") port.close();
});
