/** Parses the .proto files of `src/wire/proto`, and implements the naming rules in that folder's README. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import protobuf from "protobufjs";

export const PROTO = join(import.meta.dirname, "../../src/wire/proto");

/** Each file comes after the files that it imports. */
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

/** The files that declare etcd's own services. The JSON gateway serves exactly these. */
export const ETCD_API_FILES: ReadonlySet<string> = new Set(["rpc", "lock", "election"]);

/** Returns the full name without protobufjs's leading dot. */
export const getFullName = (object: protobuf.ReflectionObject): string => object.fullName.slice(1);

/** An enum with this name is prefixed with the name of its message. */
const BARE_ENUM = "Type";

const splitWords = (name: string): string[] => name.match(/[A-Z]+s?(?![a-z])|[A-Z]?[a-z0-9]+/g) ?? [name];

/** `peerURLs` -> `peerUrls`, `NOT_EQUAL` -> `notEqual`. */
export const toCamelCase = (name: string): string =>
  splitWords(name)
    .map((word, at) => (at === 0 ? word.toLowerCase() : word[0]?.toUpperCase() + word.slice(1).toLowerCase()))
    .join("");

/** `RangeRequest` -> `RANGE_REQUEST`. */
export const toUpperSnakeCase = (name: string): string => splitWords(name).join("_").toUpperCase();

/** Returns the name of the file that is generated for a .proto file. */
export const getGeneratedFileName = (proto: string): string => `${proto.replaceAll("_", "-")}.ts`;

export const getEnumName = (type: protobuf.Enum): string =>
  type.name === BARE_ENUM ? `${type.parent?.name}${type.name}` : type.name;

/** Whether a 64-bit field is represented as a number instead of a bigint. */
export const isCount = (field: protobuf.Field): boolean =>
  (field.options as { jstype?: string } | undefined)?.jstype === "JS_NUMBER";

/** The declarations of one .proto file, in source order. */
export interface ProtoFile {
  readonly name: string;
  readonly types: readonly (protobuf.Type | protobuf.Enum)[];
  readonly services: readonly protobuf.Service[];
}

/** protobufjs's types omit `filename`, which names the file that is parsed next. */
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
