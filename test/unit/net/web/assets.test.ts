import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { findAsset, getAssetName } from "#net/web/assets.ts";

test("an asset is cacheable indefinitely, under a name with its content hash", () => {
  const name = getAssetName("page.css");
  expect(name).toMatch(/^page\.[0-9a-f]{8}\.css$/);
  const asset = findAsset(name);
  const listRules = (css: string) =>
    css
      .replaceAll(/\/\*.*?\*\//gs, "")
      .split(/\s+/)
      .filter(Boolean);
  expect(listRules(new TextDecoder().decode(asset?.body))).toEqual(
    listRules(readFileSync("public/page.css", "utf8")),
  );
  expect(asset?.headers).toMatchObject({
    "Content-Type": "text/css; charset=utf-8",
    "Cache-Control": "public, max-age=31536000, immutable",
  });
});

test("an asset is not served without its hash or with a wrong one", () => {
  for (const name of ["page.css", "page.00000000.css", "../package.json", ""])
    expect(findAsset(name)).toBeUndefined();
  expect(() => getAssetName("absent.css")).toThrow("there is no public/absent.css");
});
