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

/** Indentation, and comments on lines of their own. They are a sixth of what a page loads besides its own text. */
const FOR_READERS = /^ *(?:\/\*[\s\S]*?\*\/\n|\/\/.*\n)|^ +/gm;

export interface Asset {
  /** A name such as `page.0a1b2c3d.css`. */
  readonly hashedName: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array<ArrayBuffer>;
}

let assets: ReadonlyMap<string, Asset> | undefined;

/**
 * Reads the files once, and returns them by name. A server calls this at its start, because its pages need their own
 * version's style sheets even after an upgrade.
 */
export function readAssets(): ReadonlyMap<string, Asset> {
  assets ??= new Map(readdirSync(FOLDER).map((file) => [file, readAsset(file)]));
  return assets;
}

function readAsset(file: string): Asset {
  const { name, ext } = parse(file);
  const text = readFileSync(join(FOLDER, file), "utf8");
  const body = new TextEncoder().encode(ext === ".json" ? text : text.replaceAll(FOR_READERS, ""));
  const hash = createHash("sha256").update(body).digest("hex").slice(0, 8);
  const headers = {
    "Content-Type": must(TYPES[extname(file)], () => `public/${file} has an unknown file type`),
    "Cache-Control": "public, max-age=31536000, immutable",
    "X-Content-Type-Options": "nosniff",
  };
  return { hashedName: `${name}.${hash}${ext}`, headers, body };
}

/** Returns the hashed name of a file in `public/`. */
export function getAssetName(file: string): string {
  return must(readAssets().get(file), () => `there is no public/${file}`).hashedName;
}

/** Looks up an asset by its hashed name. Returns undefined for an unknown name or an outdated hash. */
export function findAsset(hashedName: string): Asset | undefined {
  return [...readAssets().values()].find((asset) => asset.hashedName === hashedName);
}
