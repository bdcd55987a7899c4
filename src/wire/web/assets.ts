/** The static files in `public/`. Their URLs contain a content hash, so browsers may cache them indefinitely. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { extname, join, parse } from "node:path";
import { must } from "#lib/assert.ts";
import { PACKAGE_FOLDER } from "#lib/files/package-folder.ts";

const FOLDER = join(PACKAGE_FOLDER, "public");

const TYPES: Readonly<Record<string, string>> = {
  ".css": "text/css; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".json": "application/json",
  ".svg": "image/svg+xml",
};

export interface Asset {
  /** A name such as `page.0a1b2c3d.css`. */
  readonly hashedName: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array<ArrayBuffer>;
}

/** The files are read when this module loads, so that an upgrade cannot change them under a running process. */
const ASSETS: readonly (readonly [name: string, asset: Asset])[] = readdirSync(FOLDER).map((file) => {
  const body = new Uint8Array(readFileSync(join(FOLDER, file)));
  const hash = createHash("sha256").update(body).digest("hex").slice(0, 8);
  const { name, ext } = parse(file);
  const headers = {
    "Content-Type": must(TYPES[extname(file)], () => `public/${file} has an unknown file type`),
    "Cache-Control": "public, max-age=31536000, immutable",
    "X-Content-Type-Options": "nosniff",
  };
  return [file, { hashedName: `${name}.${hash}${ext}`, headers, body }];
});

/** Returns the hashed name of a file in `public/`. */
export function getAssetName(file: string): string {
  return must(
    ASSETS.find(([name]) => name === file),
    () => `there is no public/${file}`,
  )[1].hashedName;
}

/** Looks up an asset by its hashed name. Returns undefined for an unknown name or an outdated hash. */
export function findAsset(hashedName: string): Asset | undefined {
  return ASSETS.find(([, asset]) => asset.hashedName === hashedName)?.[1];
}
