/** The .proto files of `src/wire/proto`, parsed, and the rules of names (src/wire/proto/README.md). */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import protobuf from "protobufjs";

export const PROTO: string = join(import.meta.dirname, "../../src/wire/proto");

/** In the order of what imports what. */
export const PROTO_FILES: readonly string[] = [
  "kv",
  "auth",
  "membership",
  "rpc",
  "lease",
  "raft_internal",
  "lock",
  "election",
  "health",
];

/** The files that declare etcd's own services. The JSON gateway and the gRPC proxy serve exactly these. */
export const ETCD_API_FILES: ReadonlySet<string> = new Set(["rpc", "lock", "election"]);

/** Returns the full name without protobufjs's leading dot. */
export const fullName = (object: protobuf.ReflectionObject): string => object.fullName.slice(1);

/** Names of enums that say nothing without the message that they are in. */
const BARE_ENUM = "Type";

const words = (name: string): string[] => name.match(/[A-Z]+s?(?![a-z])|[A-Z]?[a-z0-9]+/g) ?? [name];

/** `peerURLs` -> `peerUrls`, `NOT_EQUAL` -> `notEqual`. */
export const camel = (name: string): string =>
  words(name)
    .map((word, at) => (at === 0 ? word.toLowerCase() : word[0]?.toUpperCase() + word.slice(1).toLowerCase()))
    .join("");

/** `RangeRequest` -> `RANGE_REQUEST`. */
export const upper = (name: string): string => words(name).join("_").toUpperCase();

/** Of what is generated for a .proto file. */
export const generatedName = (proto: string): string => `${proto.replaceAll("_", "-")}.ts`;

export const enumName = (type: protobuf.Enum): string =>
  type.name === BARE_ENUM ? `${type.parent?.name}${type.name}` : type.name;

/** Whether 64 bits are a number of ours, and not a bigint. */
export const isCount = (field: protobuf.Field): boolean =>
  (field.options as { jstype?: string } | undefined)?.jstype === "JS_NUMBER";

/** All that one .proto file declares, in its order. */
export interface ProtoFile {
  readonly name: string;
  readonly types: readonly (protobuf.Type | protobuf.Enum)[];
  readonly services: readonly protobuf.Service[];
}

/** The parser, with the name of the file that it reads next: types leave it out. */
const parser: typeof protobuf.parse & { filename?: string } = protobuf.parse;

export function loadProtoFiles(): ProtoFile[] {
  const root = new protobuf.Root();
  for (const name of PROTO_FILES) {
    const source = readFileSync(join(PROTO, `${name}.proto`), "utf8");
    parser.filename = name;
    parser(source, root, { keepCase: true, alternateCommentMode: true });
  }
  root.resolveAll();
  const types: (protobuf.Type | protobuf.Enum)[] = [];
  const services: protobuf.Service[] = [];
  const visit = (space: protobuf.NamespaceBase): void => {
    for (const inner of space.nestedArray) {
      if (inner instanceof protobuf.Type || inner instanceof protobuf.Enum) types.push(inner);
      else if (inner instanceof protobuf.Service) services.push(inner);
      else if (inner instanceof protobuf.Namespace) visit(inner);
    }
  };
  visit(root);
  return PROTO_FILES.map((name) => ({
    name,
    types: types.filter(({ filename }) => filename === name),
    services: services.filter(({ filename }) => filename === name),
  }));
}
