/** The thread of check-process.ts that checks the file, which takes about a second for each gigabyte. */
import { parentPort, workerData } from "node:worker_threads";
import { must } from "#lib/assert.ts";
import { findDefect, type ReceivedFile } from "./check-received.ts";

const port = must(parentPort, () => "this file must run as a worker thread");
port.postMessage(findDefect(workerData as ReceivedFile));
port.close();
