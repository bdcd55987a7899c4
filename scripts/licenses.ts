/** Collects the licence notices that must be distributed with copies of our dependencies. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { assert } from "#lib/assert.ts";

const SDK_PARTS = /^@aws-sdk\/(?:credential-provider-(?:http|login)|nested-clients)$/;
/** This package has its two licences only in the comments at the top of its files. */
const PROTOBUF = { name: "@bufbuild/protobuf", files: ["dist/esm/index.js", "dist/esm/wire/varint.js"] };

export function readLicense(folder: string): string {
  const read = (file: string): string => readFileSync(join(folder, file), "utf8");
  const { name, version } = JSON.parse(read("package.json")) as { name: string; version: string };
  // The binary of a native addon is a separate package, which falls under the addon's licence. Some parts of the AWS
  // SDK also ship without a licence file.
  const owner =
    /^(@node-rs\/\w+)-/.exec(name)?.[1] ?? (SDK_PARTS.test(name) ? "@aws-sdk/client-s3" : undefined);
  const files = readdirSync(folder).filter((file) => /^(?:licen[cs]e|notice|copyright)/i.test(file));
  // Some packages have their licence at the end of the README.
  const findInReadme = (): string => /^\(The MIT License\)[^]*/m.exec(read("README.md"))?.[0] ?? "";
  const readHeader = (file: string): string => /^(?:\/\/.*\n)+/.exec(read(file))?.[0] ?? "";
  const notices = name === PROTOBUF.name ? PROTOBUF.files.map(readHeader) : files.map(read);
  const text = owner === undefined ? notices.join("\n") || findInReadme() : `See ${owner}.\n`;
  assert(text !== "", () => `${name} has no licence file`);
  return `== ${name} ${version}\n\n${text}`;
}

/** Joins the notices of these packages. A text that several packages share appears only once, after all their names. */
export function formatLicenses(folders: readonly string[]): string {
  const groups = Map.groupBy(folders.map(readLicense), (notice) => notice.replace(/.*\n/, ""));
  return [...groups]
    .map(([text, notices]) => notices.map((notice) => notice.slice(0, -text.length)).join("") + text)
    .join("\n");
}
