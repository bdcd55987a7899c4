/**
 * Reads the interfaces in which src/wire/discovery declares the service's own JSON. They are the source, and not a valibot
 * schema, because the public API's declarations are built without a type checker, which could not infer types from it.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type ESTree, parseSync } from "rolldown/utils";
import { root } from "#scripts/tools.ts";

export type FieldType =
  | { readonly kind: "text" | "time" | "integer" | "boolean" }
  | { readonly kind: "choice"; readonly values: readonly string[] }
  | { readonly kind: "list"; readonly item: FieldType }
  | { readonly kind: "object"; readonly name: string };

export interface DeclaredField {
  readonly name: string;
  readonly type: FieldType;
  readonly isOptional: boolean;
  /** The first sentence of the field's comment, as a phrase. */
  readonly description: string;
}

export interface DeclaredObject {
  /** The file's name in src/wire/discovery, without its extension. */
  readonly module: string;
  readonly fields: readonly DeclaredField[];
}

/** An interface must come after those that it uses. */
const MODULES = ["token-status", "admin-api"];

/** The interfaces by name, in the order of their declaration. */
export const DECLARED_OBJECTS: ReadonlyMap<string, DeclaredObject> = readObjects();

function readObjects(): Map<string, DeclaredObject> {
  const objects = new Map<string, DeclaredObject>();
  for (const module of MODULES) {
    const path = `src/wire/discovery/${module}.ts`;
    const source = readFileSync(join(root, path), "utf8");
    for (const statement of parseSync(path, source).program.body) {
      if (statement.type !== "ExportNamedDeclaration") continue;
      const { declaration } = statement;
      if (declaration?.type !== "TSInterfaceDeclaration") continue;
      const inherited = declaration.extends.flatMap((base) => listInherited(base, objects));
      const own = declaration.body.body.map((member) => readField(member, source));
      // Two bases may share a field.
      objects.set(declaration.id.name, { module, fields: [...new Set([...inherited, ...own])] });
    }
  }
  return objects;
}

/** Lists the fields of `Base` or `Pick<Base, "a" | "b">`. */
function listInherited(
  { expression, typeArguments }: ESTree.TSInterfaceHeritage,
  objects: ReadonlyMap<string, DeclaredObject>,
): readonly DeclaredField[] {
  const [from, keys] = typeArguments?.params ?? [];
  const base = getName(from?.type === "TSTypeReference" ? from.typeName : expression);
  const fields = objects.get(base)?.fields;
  if (fields === undefined) throw new Error(`declare the interface ${base} before those that extend it`);
  if (keys === undefined) return fields;
  const picked = listAlternatives(keys).map(readLiteral);
  return fields.filter(({ name }) => picked.includes(name));
}

function readField(member: ESTree.TSSignature, source: string): DeclaredField {
  const text = source.slice(member.start, member.end);
  const annotation = member.type === "TSPropertySignature" ? member.typeAnnotation : null;
  const type = annotation && readType(annotation.typeAnnotation);
  if (member.type !== "TSPropertySignature" || !type)
    throw new Error(
      `cannot describe \`${text}\`: use string, TimeText, number, boolean, a union of strings, an interface or a readonly array`,
    );
  const before = source.slice(0, member.start).trimEnd();
  if (!before.endsWith("*/")) throw new Error(`\`${text}\` needs a comment, which becomes its description`);
  const comment = before.slice(before.lastIndexOf("/**") + "/**".length, -"*/".length);
  return { name: getName(member.key), type, isOptional: member.optional, description: toPhrase(comment) };
}

/** Returns undefined for a type that JSON of this API does not use. All its numbers are integers. */
function readType(declared: ESTree.TSType): FieldType | undefined {
  const alternatives = listAlternatives(declared).filter(({ type }) => type !== "TSUndefinedKeyword");
  const values = alternatives.map(readLiteral);
  if (values.every((value) => value !== undefined)) return { kind: "choice", values };
  const [node] = alternatives;
  if (node === undefined || alternatives.length > 1) return undefined;
  if (node.type === "TSStringKeyword") return { kind: "text" };
  if (node.type === "TSNumberKeyword") return { kind: "integer" };
  if (node.type === "TSBooleanKeyword") return { kind: "boolean" };
  if (node.type === "TSTypeReference") {
    const name = getName(node.typeName);
    return name === "TimeText" ? { kind: "time" } : { kind: "object", name };
  }
  if (node.type !== "TSTypeOperator" || node.typeAnnotation.type !== "TSArrayType") return undefined;
  const item = readType(node.typeAnnotation.elementType);
  return item && { kind: "list", item };
}

function listAlternatives(node: ESTree.TSType): readonly ESTree.TSType[] {
  return node.type === "TSUnionType" ? node.types : [node];
}

function readLiteral(node: ESTree.TSType): string | undefined {
  const value = node.type === "TSLiteralType" && node.literal.type === "Literal" && node.literal.value;
  return typeof value === "string" ? value : undefined;
}

function getName(node: ESTree.Node): string {
  if (node.type !== "Identifier") throw new Error(`expected a plain name, but found a ${node.type}`);
  return node.name;
}

/** Returns the first sentence without its full stop, and in lower case unless it starts with an abbreviation. */
function toPhrase(comment: string): string {
  const [sentence = ""] = comment
    .replaceAll(/\s*\n\s*\*?\s*/g, " ")
    .trim()
    .split(/\.(?: |$)/);
  return sentence.replace(/^[A-Z](?![A-Z])/, (letter) => letter.toLowerCase());
}
