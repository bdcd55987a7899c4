/**
 * Writes `src/wire/proto/gen/*.ts` from `src/wire/proto/*.proto`. Run it after a change to a `.proto` file:
 * `node scripts/with-node.cjs scripts/generate-proto.ts`. A convention test says when its output is out of date.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { codecsText } from "./proto/codecs.ts";
import { descriptorsText } from "./proto/descriptors.ts";
import { fileDescriptorsText } from "./proto/file-descriptors.ts";
import { generatedName, loadProtoFiles, PROTO } from "./proto/files.ts";

/** Files whose messages are the same on the wire as those of another, which are used. */
const WITHOUT_CODECS: ReadonlySet<string> = new Set(["reflection_v1alpha"]);

/** Text of each generated file, by name. */
export function generate(): Map<string, string> {
  const files = loadProtoFiles();
  const protoOf = new Map(
    files.flatMap(({ name, types }) => types.map((type) => [type.fullName, name] as const)),
  );
  return new Map([
    ...files
      .filter(({ name }) => !WITHOUT_CODECS.has(name))
      .map((file) => [generatedName(file.name), codecsText(file, protoOf)] as const),
    ["descriptors.ts", descriptorsText(files, protoOf)],
    ["file-descriptors.ts", fileDescriptorsText(files)],
  ]);
}

if (import.meta.main) for (const [name, text] of generate()) writeFileSync(join(PROTO, "gen", name), text);
