/** The `caller` field of a log line names a component or one of etcd's source files. */
import { expect, test } from "vitest";
import { linesMatching, tracked } from "./support/files.ts";

test("a caller with a file extension is a Go file", () => {
  const sources = tracked.filter((file) => file.startsWith("src/"));
  expect(linesMatching(sources, /\.named\("[^"]*\.(?!go")\w+"/)).toEqual([]);
});
