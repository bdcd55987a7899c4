/** Writes the valibot schemas with which the client checks the service's JSON. */
import { DECLARED_OBJECTS, type DeclaredField, type FieldType } from "./declared-objects.ts";

/** The objects that are a whole response. */
const RESPONSES = ["TokenStatus", "MemberChange", "TokenList", "TokenDetails", "StorageUse", "PurgeResult"];

const PREAMBLE = `/**
 * The schemas of the service's JSON responses. Pure.
 * Generated from src/wire/discovery by \`npm run generate\`. Do not edit.
 */
import * as v from "valibot";
import { defineObject, type Schema } from "#lib/schema.ts";
import type * as adminApi from "#wire/discovery/admin-api.ts";
import type * as tokenStatus from "#wire/discovery/token-status.ts";

const TEXT = v.string();
const INTEGER = v.pipe(v.number(), v.integer());
/** Stands in for any union of strings, because a newer service may send a value that this version does not know. */
const ANY_CHOICE = TEXT as Schema<string> as Schema<never>;
`;

const SCALARS = {
  text: "TEXT",
  time: "TEXT",
  integer: "INTEGER",
  boolean: "v.boolean()",
  choice: "ANY_CHOICE",
};

export function buildClientSchemas(): string {
  const definitions = [...DECLARED_OBJECTS].map(([name, { module, fields }]) => {
    const keyword = RESPONSES.includes(name) ? "export const" : "const";
    const namespace = module.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase());
    const body = fields.map(formatField).join("");
    return `${keyword} ${toConstantName(name)} = defineObject<${namespace}.${name}>({\n${body}});\n`;
  });
  return [PREAMBLE, ...definitions].join("\n");
}

function formatField({ name, type, isOptional }: DeclaredField): string {
  return `  ${name}: ${isOptional ? `v.optional(${formatType(type)})` : formatType(type)},\n`;
}

function formatType(type: FieldType): string {
  if (type.kind === "list") return `v.array(${formatType(type.item)})`;
  return type.kind === "object" ? toConstantName(type.name) : SCALARS[type.kind];
}

function toConstantName(name: string): string {
  return name.replaceAll(/(?<=.)[A-Z]/g, "_$&").toUpperCase();
}
