/** The output of a log that clients can fill at will. A full disk, a closed pipe or a stalled reader only loses lines. */
import type { Writable } from "node:stream";

/** Lines are dropped while the reader is this far behind. */
const BACKLOG_BYTES_MAX = 16 * 1024 * 1024;

/** Joins the texts of one tick into one write. A group commit logs hundreds of lines, and each write is a system call. */
export function batchedWrite(stream: Writable): (text: string) => void {
  let pending = "";
  const flush = (): void => {
    if (pending !== "" && stream.writableLength < BACKLOG_BYTES_MAX) stream.write(pending);
    pending = "";
  };
  stream.on("error", () => {});
  process.once("exit", flush);
  return (text) => {
    if (pending === "") process.nextTick(flush);
    pending += text;
  };
}
