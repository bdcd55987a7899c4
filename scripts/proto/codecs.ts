/** Generates the type, default value, constructor and codec of each message, using `src/wire/proto/wire.ts`. */
import protobuf from "protobufjs";
import {
  getEnumName,
  getGeneratedFileName,
  isCount,
  type ProtoFile,
  toCamelCase,
  toUpperSnakeCase,
} from "./files.ts";
import { generateService } from "./methods.ts";

/** Other messages may hold this message in encoded form, so that stored values are sent without decoding. */
const ENCODED = ".mvccpb.KeyValue";

/** One field, and how it is written in TypeScript. */
interface Field {
  readonly number: number;
  readonly name: string;
  readonly repeated: boolean;
  readonly isOneof: boolean;
  /** The other members of the same oneof. */
  readonly rivals: readonly string[];
  readonly type: string;
  readonly absent: string;
  readonly method: string;
  readonly message: protobuf.Type | undefined;
  /** Given the expression for a value, returns the condition under which the field is written. */
  readonly isSet: (value: string) => string;
}

const SCALARS: Readonly<Record<string, Pick<Field, "type" | "absent" | "method">>> = {
  bool: { type: "boolean", absent: "false", method: "bool" },
  string: { type: "string", absent: '""', method: "string" },
  bytes: { type: "Uint8Array", absent: "EMPTY_BYTES", method: "bytes" },
  int32: { type: "number", absent: "0", method: "int32" },
  uint32: { type: "number", absent: "0", method: "uint32" },
  int64: { type: "bigint", absent: "0n", method: "int64" },
  uint64: { type: "bigint", absent: "0n", method: "uint64" },
};
const NUMBERS: typeof SCALARS = {
  int64: { type: "number", absent: "0", method: "safeInt" },
  uint64: { type: "number", absent: "0", method: "safeUint" },
};
/** Maps Reader methods to the Writer methods that have a different name. */
const WRITES: Readonly<Record<string, string>> = {
  int32: "int",
  uint32: "uint",
  int64: "uint64",
  safeInt: "int",
  safeUint: "uint",
};

/**
 * Returns the TypeScript type, the default value and the Reader method of a scalar or enum field.
 * @throws Error for types that etcd's messages do not use: maps, groups, fixed-size and floating-point numbers.
 */
function describeScalar(field: protobuf.Field): Pick<Field, "type" | "absent" | "method"> {
  const type = field.resolvedType;
  if (type instanceof protobuf.Enum) return { type: getEnumName(type), absent: "0", method: "int32" };
  const scalar = (isCount(field) ? NUMBERS : SCALARS)[field.type];
  if (scalar === undefined || field.map)
    throw new Error(`no rule for ${field.fullName} of type ${field.type}`);
  return scalar;
}

function describeField(field: protobuf.Field): Field {
  field.resolve();
  const message = field.resolvedType instanceof protobuf.Type ? field.resolvedType : undefined;
  const isOneof = field.partOf !== null && field.partOf !== undefined;
  const rivals = (field.partOf?.fieldsArray ?? [])
    .filter((other) => other !== field)
    .map(({ name }) => toCamelCase(name));
  const base = {
    number: field.id,
    name: toCamelCase(field.name),
    isOneof,
    rivals,
    message,
    repeated: field.repeated,
  };
  if (message !== undefined) {
    const type = message.fullName === ENCODED ? `${message.name} | Encoded` : message.name;
    return {
      ...base,
      type: field.repeated ? `readonly ${type.includes("|") ? `(${type})` : type}[]` : `${type} | undefined`,
      absent: field.repeated ? "[]" : "undefined",
      method: "message",
      isSet: (value) => `${value} !== undefined`,
    };
  }
  const { type, absent, method } = describeScalar(field);
  if (field.repeated)
    return { ...base, type: `readonly ${type}[]`, absent: "[]", method, isSet: () => "true" };
  if (isOneof)
    return {
      ...base,
      type: `${type} | undefined`,
      absent: "undefined",
      method,
      isSet: (value) => `${value} !== undefined`,
    };
  const isSet = (value: string): string => {
    if (type === "boolean") return value;
    return type === "Uint8Array" ? `${value}.length !== 0` : `${value} !== ${absent}`;
  };
  return { ...base, type, absent, method, isSet };
}

const formatComment = (text: string | null, indent: string): string =>
  text === null ? "" : `${indent}/** ${text.replaceAll(/\s*\n\s*/g, " ").trim()} */\n`;

function generateEnum(type: protobuf.Enum): string {
  const name = getEnumName(type);
  const values = Object.entries(type.values).map(([key, value]) => `  ${toCamelCase(key)}: ${value},\n`);
  return `${formatComment(type.comment, "")}export const ${name} = {\n${values.join("")}} as const;\n/** A value of ${name}, or an unknown value from a later version. */\nexport type ${name} = number;\n`;
}

/** Generates one `case` of a decoder. */
function generateReadCase({ number, name, repeated, rivals, method, message, isOneof }: Field): string {
  const lines = [`      case ${number}:`];
  const forget = rivals.map((rival) => `        ${rival} = undefined;`);
  if (message !== undefined) {
    const inner = `reader.message("${message.name}")`;
    if (repeated)
      lines.push(`        ${name}.push(read${message.name}(${inner}, ${toUpperSnakeCase(message.name)}));`);
    else if (isOneof)
      lines.push(
        ...forget,
        `        ${name} = read${message.name}(${inner}, ${toUpperSnakeCase(message.name)});`,
      );
    else {
      const before = message.fullName === ENCODED ? `decoded(${name})` : name;
      lines.push(
        `        ${name} = read${message.name}(${inner}, ${before} ?? ${toUpperSnakeCase(message.name)});`,
      );
    }
  } else if (repeated) {
    lines.push(
      method === "int32" ? `        reader.int32s(${name});` : `        ${name}.push(reader.${method}());`,
    );
  } else lines.push(...forget, `        ${name} = reader.${method}();`);
  return [...lines, "        break;", ""].join("\n");
}

/** Generates one statement of an encoder. */
function generateWriteStatement({ number, name, repeated, method, message, isSet }: Field): string {
  const generateWrite = (value: string, indent: string): string => {
    if (message === undefined) return `${indent}writer.${WRITES[method] ?? method}(${number}, ${value});\n`;
    const body = [
      `${indent}const body = writer.begin(${number});`,
      `${indent}write${message.name}(writer, ${value});`,
      `${indent}writer.end(body);`,
      "",
    ].join("\n");
    if (message.fullName !== ENCODED) return body;
    const inner = body.replaceAll(new RegExp(`^${indent}`, "gm"), `${indent}  `);
    return `${indent}if ("encoded" in ${value}) writer.bytes(${number}, ${value}.encoded);\n${indent}else {\n${inner}${indent}}\n`;
  };
  if (repeated && method === "int32") return `  writer.int32s(${number}, message.${name});\n`;
  if (repeated) {
    const item = generateWrite("item", "    ");
    const isOne = message === undefined;
    return isOne
      ? `  for (const item of message.${name}) ${item.trimStart()}`
      : `  for (const item of message.${name}) {\n${item}  }\n`;
  }
  if (message === undefined)
    return `  if (${isSet(`message.${name}`)}) ${generateWrite(`message.${name}`, "").trimStart()}`;
  return `  if (message.${name} !== undefined) {\n${generateWrite(`message.${name}`, "    ")}  }\n`;
}

function generateMessage(type: protobuf.Type): string {
  const { name } = type;
  const fields = type.fieldsArray.map(describeField).toSorted((a, b) => a.number - b.number);
  const comments = new Map(type.fieldsArray.map((field) => [field.id, field.comment]));
  const members = fields.map(
    (field) =>
      `${formatComment(comments.get(field.number) ?? null, "  ")}  readonly ${field.name}: ${field.type};\n`,
  );
  const all = fields.map((field) => field.name).join(", ");
  const locals = fields.map((field) => {
    if (!field.repeated) return `  let ${field.name} = base.${field.name};\n`;
    return `  const ${field.name} = base.${field.name}.slice();\n`;
  });
  const isEmpty = fields.length === 0;
  const read = isEmpty
    ? `function read${name}(reader: Reader, base: ${name}): ${name} {\n  while (reader.next()) reader.skip();\n  return base;\n}\n`
    : [
        `function read${name}(reader: Reader, base: ${name}): ${name} {\n`,
        ...locals,
        "  while (reader.next()) {\n    switch (reader.field) {\n",
        ...fields.map(generateReadCase),
        "      default:\n        reader.skip();\n    }\n  }\n",
        `  return { ${all} };\n}\n`,
      ].join("");
  return [
    ...type.nestedArray
      .filter((inner) => inner instanceof protobuf.Enum)
      .map((inner) => `${generateEnum(inner)}\n`),
    formatComment(type.comment, ""),
    isEmpty
      ? `export type ${name} = Readonly<Record<string, never>>;\n`
      : `export interface ${name} {\n${members.join("")}}\n`,
    `\nexport const ${toUpperSnakeCase(name)}: ${name} = {${fields.map((field) => `\n  ${field.name}: ${field.absent},`).join("")}${isEmpty ? "" : "\n"}};\n`,
    isEmpty
      ? `\nexport function new${name}(_fields?: Partial<${name}>): ${name} {\n  return ${toUpperSnakeCase(name)};\n}\n`
      : `\nexport function new${name}(fields: Partial<${name}> = {}): ${name} {\n  return {\n${fields
          .map((field) =>
            field.absent === "undefined"
              ? `    ${field.name}: fields.${field.name},\n`
              : `    ${field.name}: fields.${field.name} ?? ${field.absent},\n`,
          )
          .join("")}  };\n}\n`,
    `\n/** @throws RefusedError malformed_message */\nexport function decode${name}(bytes: Uint8Array): ${name} {\n  return read${name}(new Reader(bytes, "${name}"), ${toUpperSnakeCase(name)});\n}\n`,
    `\n/** Merges the fields into a copy of \`base\`, as protobuf requires for a message field that occurs twice. */\nexport ${read}`,
    `\nexport function encode${name}(message: ${name}): Uint8Array {\n  const writer = emptyWriter();\n  write${name}(writer, message);\n  return slab.copy(writer.view());\n}\n`,
    `\nexport function write${name}(${isEmpty ? "_writer: Writer, _message" : "writer: Writer, message"}: ${name}): void {${isEmpty ? "" : "\n"}${fields.map(generateWriteStatement).join("")}}\n`,
  ].join("");
}

/** Generates the imports of one file. */
function generateImports(
  types: readonly protobuf.Type[],
  protoFileByType: ReadonlyMap<string, string>,
  own: string,
  body: string,
): string {
  const needed = new Map<string, protobuf.Type[]>();
  for (const type of types) {
    for (const field of type.fieldsArray) {
      const other = field.resolvedType;
      if (!(other instanceof protobuf.Type)) continue;
      const from = protoFileByType.get(other.fullName) ?? "";
      if (from === own) continue;
      const list = needed.get(from) ?? [];
      if (!list.includes(other)) needed.set(from, [...list, other]);
    }
  }
  const uses = (name: string): boolean => new RegExp(`\\b${name}\\b`).test(body);
  const lines = [...needed]
    .toSorted(([a], [b]) => (getGeneratedFileName(a) < getGeneratedFileName(b) ? -1 : 1))
    .map(([from, list]) => {
      const names = list
        .flatMap(({ name }) => [`type ${name}`, toUpperSnakeCase(name), `read${name}`, `write${name}`])
        .toSorted((a, b) => a.replace("type ", "").localeCompare(b.replace("type ", ""), "en"));
      return `import {\n${names.map((name) => `  ${name},\n`).join("")}} from "./${getGeneratedFileName(from)}";\n`;
    });
  const wire = ["decoded", "EMPTY_BYTES", "type Encoded", "emptyWriter", "Reader", "type Writer"].filter(
    (name) => uses(name.replace("type ", "")),
  );
  return `import { Slab } from "../slab.ts";\nimport { ${wire.join(", ")} } from "../wire.ts";\n${lines.join("")}`;
}

/**
 * Generates the code for one .proto file.
 * @param protoFileByType Maps the full name of each type to the file that declares it.
 */
export function generateCodecs(file: ProtoFile, protoFileByType: ReadonlyMap<string, string>): string {
  const types = file.types.filter((member) => member instanceof protobuf.Type);
  const body = file.types
    .map((member) => (member instanceof protobuf.Enum ? generateEnum(member) : generateMessage(member)))
    .join("\n");
  const head = `/** Messages of \`${file.name}.proto\`, written by \`scripts/generate-proto.ts\`: do not edit. Pure. */\n`;
  const slab =
    "\n// Each file has its own slab, because its messages have similar lifetimes.\nconst slab = new Slab();\n";
  const services = file.services.map(generateService).join("");
  const methodImport = services === "" ? "" : 'import type { RpcMethod } from "../rpc-method.ts";\n';
  return `${head}${methodImport}${generateImports(types, protoFileByType, file.name, body)}${slab}\n${body}${services}`;
}
