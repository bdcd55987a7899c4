/**
 * Generates `src/wire/proto/gen/*.ts` from `src/wire/proto/*.proto`. Run `npm run generate` after you change a
 * `.proto` file. A convention test fails if the output is out of date.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateCodecs } from "./proto/codecs.ts";
import { generateDescriptors } from "./proto/descriptors.ts";
import { getGeneratedFileName, loadProtoFiles, PROTO } from "./proto/files.ts";

/** Returns the text of each generated file, by file name. */
export function generate(): Map<string, string> {
  const files = loadProtoFiles();
  const protoFileByType = new Map(
    files.flatMap(({ name, types }) => types.map((type) => [type.fullName, name] as const)),
  );
  return new Map([
    ...files.map((file) => [getGeneratedFileName(file.name), generateCodecs(file, protoFileByType)] as const),
    ["descriptors.ts", generateDescriptors(files, protoFileByType)],
  ]);
}

if (import.meta.main) for (const [name, text] of generate()) writeFileSync(join(PROTO, "gen", name), text);
