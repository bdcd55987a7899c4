import { expect, test } from "vitest";
import { generate } from "#scripts/generate-proto.ts";
import { read, tracked } from "./support/files.ts";

// If this fails, run: npm run generate
test("the generated code matches the .proto files", () => {
  const generated = generate();
  expect(tracked.filter((file) => file.startsWith("src/wire/proto/gen/")).toSorted()).toEqual(
    [...generated.keys()].map((file) => `src/wire/proto/gen/${file}`).toSorted(),
  );
  const stale = [...generated].filter(([file, text]) => read(`src/wire/proto/gen/${file}`) !== text);
  expect(stale.map(([file]) => file)).toEqual([]);
});
