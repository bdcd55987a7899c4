/** The generator is not installed, so this compares its output with what protobufjs reads in the .proto files. */
import { basename } from "node:path";
import {
  type DescEnum,
  type DescField,
  type DescMessage,
  type DescService,
  ScalarType,
} from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { FeatureSet_FieldPresence, MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import protobuf from "protobufjs";
import { expect, test } from "vitest";
import { generated, parsed } from "../etcd-api/proto/support/proto-files.ts";

function describeGeneratedField(field: DescField): object {
  const isNested = field.message !== undefined || field.oneof !== undefined;
  return {
    name: field.name,
    number: field.number,
    type: (field.message ?? field.enum)?.typeName ?? ScalarType[field.scalar ?? 0]?.toLowerCase(),
    isList: field.fieldKind === "list",
    isOptional: !isNested && field.presence === FeatureSet_FieldPresence.EXPLICIT,
    oneof: field.oneof?.name,
  };
}

function describeParsedField(field: protobuf.Field): object {
  // protobufjs puts an optional field of proto3 into a oneof of its own.
  const oneof = field.options?.["proto3_optional"] === true ? undefined : field.partOf?.name;
  const isNested = field.resolvedType instanceof protobuf.Type || oneof !== undefined;
  return {
    name: field.name,
    number: field.id,
    type: field.resolvedType ? getName(field.resolvedType) : field.type,
    isList: field.repeated,
    // Despite its type, `hasPresence` may be the field's oneof.
    isOptional: !isNested && Boolean(field.hasPresence as unknown),
    oneof,
  };
}

function describeGenerated(type: DescMessage | DescEnum | DescService): object {
  if (type.kind === "message") return type.fields.map(describeGeneratedField);
  if (type.kind === "enum") return Object.fromEntries(type.values.map(({ name, number }) => [name, number]));
  return type.methods.map(({ name, input, output, proto, idempotency }) => ({
    name,
    types: [input.typeName, output.typeName],
    streams: [proto.clientStreaming, proto.serverStreaming],
    idempotency: MethodOptions_IdempotencyLevel[idempotency],
  }));
}

function describeParsed(type: protobuf.ReflectionObject): object | undefined {
  if (type instanceof protobuf.Type) return type.fieldsArray.map(describeParsedField);
  if (type instanceof protobuf.Enum) return { ...type.values };
  if (!(type instanceof protobuf.Service)) return undefined;
  return type.methodsArray.map((method) => ({
    name: method.name,
    types: [method.resolvedRequestType, method.resolvedResponseType].map((one) => one && getName(one)),
    streams: [method.requestStream === true, method.responseStream === true],
    idempotency: method.options?.["idempotency_level"] ?? "IDEMPOTENCY_UNKNOWN",
  }));
}

const getName = ({ fullName }: protobuf.ReflectionObject): string => fullName.slice(1);

const listNested = (parent: protobuf.ReflectionObject): protobuf.ReflectionObject[] =>
  parent instanceof protobuf.Namespace
    ? parent.nestedArray.flatMap((type) => [type, ...listNested(type)])
    : [];

test("the generated code matches the .proto files: run `npm run generate:proto`", () => {
  const ours = generated.flatMap((file) =>
    [...nestedTypes(file)].flatMap((type) =>
      type.kind === "extension" ? [] : [[`${file.name}.proto ${type.typeName}`, describeGenerated(type)]],
    ),
  );
  const theirs = listNested(parsed).flatMap((type) => {
    const description = describeParsed(type);
    return description === undefined
      ? []
      : [[`${basename(type.filename ?? "")} ${getName(type)}`, description]];
  });
  expect(theirs.length).toBeGreaterThan(120);
  expect(Object.fromEntries(ours)).toEqual(Object.fromEntries(theirs));
});
