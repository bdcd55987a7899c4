/** The .proto files, both as they were generated and as protobufjs, an independent implementation, parses them. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { DescFile } from "@bufbuild/protobuf";
import protobuf from "protobufjs";

const FOLDER = join(import.meta.dirname, "../../../../../src/etcd-api/proto");

export const parsed: protobuf.Root = new protobuf.Root();
parsed.loadSync(
  readdirSync(FOLDER)
    .filter((file) => file.endsWith(".proto"))
    .map((file) => join(FOLDER, file)),
  { keepCase: true },
);
parsed.resolveAll();

export const generated: readonly DescFile[] = await Promise.all(
  readdirSync(join(FOLDER, "gen")).map(async (file) => {
    const exports: Record<string, unknown> = await import(join(FOLDER, "gen", file));
    return exports[`file_${file.replace("_pb.ts", "")}`] as DescFile;
  }),
);
