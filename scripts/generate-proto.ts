/**
 * Writes `src/wire/proto/gen/*.ts` from `src/wire/proto/*.proto`. Run it after a change to a `.proto` file:
 * `npm run generate:proto`. A convention test says when its output is out of date.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { codecsText } from "./proto/codecs.ts";
import { descriptorsText } from "./proto/descriptors.ts";
import { generatedName, loadProtoFiles, PROTO } from "./proto/files.ts";

/** Text of each generated file, by name. */
export function generate(): Map<string, string> {
  const files = loadProtoFiles();
  const protoOf = new Map(
    files.flatMap(({ name, types }) => types.map((type) => [type.fullName, name] as const)),
  );
  return new Map([
    ...files.map((file) => [generatedName(file.name), codecsText(file, protoOf)] as const),
    ["descriptors.ts", descriptorsText(files, protoOf)],
  ]);
}

if (import.meta.main) for (const [name, text] of generate()) writeFileSync(join(PROTO, "gen", name), text);
