/**
 * The container images, in the format of `docker save`. Writing them needs no container engine. They have no OCI index,
 * because `ctr images import` would then not expand an image's short name, and a kubelet would not find the image.
 */
import { hash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { ARCHITECTURE, appendToTar, write } from "./files.ts";
import { readImageConfig } from "./image-config.ts";
import { assembleImageRoot } from "./image-root.ts";
import type { Tree } from "./tree.ts";

export interface Layer {
  readonly gzipped: Buffer;
  /** The digest before compression. */
  readonly diffId: string;
}

/**
 * Writes an image to `file`.
 * @param name The name and tag, such as `quorate:1.0.0`.
 * @param layout A new folder to work in.
 */
export function writeImage(name: string, contents: readonly Layer[], layout: string, file: string): void {
  const store = (content: string | Buffer): string => {
    const path = `blobs/sha256/${hash("sha256", content)}`;
    write(join(layout, path), content);
    return path;
  };
  const rootfs = { type: "layers", diff_ids: contents.map(({ diffId }) => diffId) };
  const image = {
    created: new Date(),
    architecture: ARCHITECTURE,
    os: "linux",
    config: readImageConfig(),
    rootfs,
  };
  const manifest = {
    Config: store(JSON.stringify(image)),
    RepoTags: [name],
    Layers: contents.map(({ gzipped }) => store(gzipped)),
  };
  write(join(layout, "manifest.json"), JSON.stringify([manifest]));
  appendToTar(file, layout, ".");
}

/**
 * Builds the layer that both images share. Root owns every file in it, except for the working directory.
 * @param folder A new folder to work in.
 * @param level The gzip level.
 */
export function buildBaseLayer(tree: Tree, folder: string, level: number): Layer {
  const { User, WorkingDir } = readImageConfig();
  const file = `${folder}.tar`;
  assembleImageRoot(tree, folder);
  appendToTar(file, folder, ".");
  mkdirSync(join(folder, WorkingDir), { mode: 0o700 });
  appendToTar(file, folder, `.${WorkingDir}`, User.split(":")[0]);
  return readLayer(file, level);
}

/** Builds a layer from the files in `folder`. */
export function buildLayer(folder: string, level: number): Layer {
  const file = `${folder}.tar`;
  appendToTar(file, folder, ".");
  return readLayer(file, level);
}

function readLayer(file: string, level: number): Layer {
  const tar = readFileSync(file);
  return { gzipped: gzipSync(tar, { level }), diffId: `sha256:${hash("sha256", tar)}` };
}
