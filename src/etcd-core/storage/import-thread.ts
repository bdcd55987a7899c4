/** The thread that converts a bbolt file to a backend file, which takes seconds for a million keys. */
import { parentPort, workerData } from "node:worker_threads";
import { must } from "#lib/assert.ts";
import { convertBbolt, type ImportData } from "./import-bbolt.ts";

const port = must(parentPort, () => "this file must run as a worker thread");
port.postMessage(await convertBbolt(workerData as ImportData));
port.close();
