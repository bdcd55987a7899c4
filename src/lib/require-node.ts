/** Importing this module stops an old Node with a clear error, before a missing feature can cause a puzzling one. */
import { EnvironmentError } from "./errors.ts";

const VERSION = process.versions.node;

// Bun can import quorate too. It reports whichever version of Node it imitates, and the members run under the real one.
if (process.versions["bun"] === undefined && Number.parseInt(VERSION, 10) < 26)
  throw new EnvironmentError("program_missing", `quorate needs Node 26 or newer, and found v${VERSION}`);
