/** The container image, as an OCI archive that `docker load` also accepts. Writing it needs no container engine. */
import { hash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { ARCHITECTURE, appendToTar, write } from "./files.ts";
import { readImageConfig } from "./image-config.ts";
import { assembleImageRoot } from "./image-root.ts";
import type { Tree } from "./tree.ts";

interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

const OCI = "application/vnd.oci.image";
const computeDigest = (content: string | Buffer): string => `sha256:${hash("sha256", content)}`;
const getBlobPath = ({ digest }: Descriptor): string => `blobs/${digest.replace(":", "/")}`;

/**
 * Writes the image to `file`.
 * @param stage A new folder to work in.
 * @param level The gzip level.
 */
export function writeImage(tree: Tree, stage: string, file: string, level: number): void {
  const layout = join(stage, "layout");
  const store = (type: string, content: string | Buffer): Descriptor => {
    const blob = {
      mediaType: `${OCI}.${type}`,
      digest: computeDigest(content),
      size: Buffer.byteLength(content),
    };
    write(join(layout, getBlobPath(blob)), content);
    return blob;
  };
  const tar = buildLayer(tree, stage);
  const layer = store("layer.v1.tar+gzip", gzipSync(tar, { level }));
  const rootfs = { type: "layers", diff_ids: [computeDigest(tar)] };
  const image = {
    created: new Date(),
    architecture: ARCHITECTURE,
    os: "linux",
    config: readImageConfig(),
    rootfs,
  };
  const config = store("config.v1+json", JSON.stringify(image));
  const parts = { schemaVersion: 2, mediaType: `${OCI}.manifest.v1+json`, config, layers: [layer] };
  const manifest = store("manifest.v1+json", JSON.stringify(parts));

  const name = `quorate:${tree.version}`;
  const annotations = { "org.opencontainers.image.ref.name": name };
  for (const [path, content] of Object.entries({
    "oci-layout": { imageLayoutVersion: "1.0.0" },
    "index.json": { schemaVersion: 2, manifests: [{ ...manifest, annotations }] },
    "manifest.json": [{ Config: getBlobPath(config), RepoTags: [name], Layers: [getBlobPath(layer)] }],
  }))
    write(join(layout, path), JSON.stringify(content));
  appendToTar(file, layout, ".");
}

/** Builds the image's layer. Root owns every file in it, except for the working directory. */
function buildLayer(tree: Tree, stage: string): Buffer {
  const { User, WorkingDir } = readImageConfig();
  const folder = join(stage, "files");
  const file = join(stage, "layer.tar");
  assembleImageRoot(tree, folder);
  appendToTar(file, folder, ".");
  mkdirSync(join(folder, WorkingDir), { mode: 0o700 });
  appendToTar(file, folder, `.${WorkingDir}`, User.split(":")[0]);
  return readFileSync(file);
}
