/** Generates the message descriptors, for code that handles any message, such as the JSON gateway. */
import protobuf from "protobufjs";
import {
  ETCD_API_FILES,
  getFullName,
  getGeneratedFileName,
  isCount,
  type ProtoFile,
  toCamelCase,
} from "./files.ts";

/** Like protoc, removes each underscore and capitalizes the next letter. */
const toJsonName = (name: string): string =>
  name.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase());

function generateField(field: protobuf.Field): string {
  const fieldType = field.resolvedType;
  const shape =
    fieldType instanceof protobuf.Type
      ? [`kind: "message"`, `type: "${getFullName(fieldType)}"`]
      : fieldType instanceof protobuf.Enum
        ? [`kind: "enum"`, `type: "${getFullName(fieldType)}"`]
        : [`kind: "${field.type}"`];
  if (isCount(field)) shape.push("isCount: true");
  const names = [
    `number: ${field.id}`,
    `name: "${field.name}"`,
    `jsonName: "${toJsonName(field.name)}"`,
    `property: "${toCamelCase(field.name)}"`,
  ];
  if (field.repeated) shape.push("isRepeated: true");
  if (field.partOf !== null && field.partOf !== undefined)
    shape.push(`oneof: "${getFullName(field.partOf)}"`);
  return `      { ${[...names, ...shape].join(", ")} },\n`;
}

/** Returns all messages and enums that the services use, directly or indirectly. */
function findReachableTypes(files: readonly ProtoFile[]): { types: protobuf.Type[]; enums: protobuf.Enum[] } {
  const types = new Set<protobuf.Type>();
  const enums = new Set<protobuf.Enum>();
  const visit = (type: protobuf.Type | null): void => {
    if (type === null || types.has(type)) return;
    types.add(type);
    for (const { resolvedType } of type.fieldsArray) {
      if (resolvedType instanceof protobuf.Type) visit(resolvedType);
      else if (resolvedType instanceof protobuf.Enum) enums.add(resolvedType);
    }
  };
  for (const { services } of files)
    for (const { methodsArray } of services)
      for (const { resolvedRequestType, resolvedResponseType } of methodsArray) {
        visit(resolvedRequestType);
        visit(resolvedResponseType);
      }
  return { types: [...types], enums: [...enums] };
}

export function generateDescriptors(
  all: readonly ProtoFile[],
  protoFileByType: ReadonlyMap<string, string>,
): string {
  const files = all.filter(({ name }) => ETCD_API_FILES.has(name));
  const { types, enums } = findReachableTypes(files);
  const modules = [...new Set(types.map(({ fullName: name }) => protoFileByType.get(name) ?? ""))].toSorted();
  const imports = modules
    .map((name) => `import * as ${toCamelCase(name)} from "./${getGeneratedFileName(name)}";\n`)
    .join("");
  const messages = types.map((type) => {
    const fieldType = `${toCamelCase(protoFileByType.get(type.fullName) ?? "")}.`;
    const codec = `${fieldType}decode${type.name}, ${fieldType}encode${type.name}, ${fieldType}new${type.name}`;
    const fields = type.fieldsArray.map(generateField).join("");
    return `  "${getFullName(type)}": message(\n    "${getFullName(type)}",\n    ${codec},\n    [${fields === "" ? "" : `\n${fields}    `}],\n  ),\n`;
  });
  const values = enums.map((type) => {
    const pairs = Object.entries(type.values).map(([name, number]) => `${name}: ${number}`);
    return `  "${getFullName(type)}": { ${pairs.join(", ")} },\n`;
  });
  return [
    "/** Descriptors of the services' messages, written by `scripts/generate-proto.ts`: do not edit. Pure. */\n",
    'import { type MessageDescriptor, message } from "../descriptor.ts";\n',
    imports,
    "\n/** Messages keyed by full name. */\n",
    `export const MESSAGES: Readonly<Record<string, MessageDescriptor>> = {\n${messages.join("")}};\n`,
    "\n/** The values of each enum, keyed by the enum's full name. */\n",
    `export const ENUMS: Readonly<Record<string, Readonly<Record<string, number>>>> = {\n${values.join("")}};\n`,
  ].join("");
}
