/**
 * A Stryker plugin that does not mutate the wording of messages, assertions, or functions that are not in the sample.
 */
import { createHash } from "node:crypto";

/** The part of Babel's `NodePath` that this plugin reads. */
interface NodePath {
  readonly node: {
    readonly type: string;
    readonly value?: unknown;
    readonly quasis?: readonly { readonly value: { readonly raw: string } }[];
    readonly callee?: { readonly name?: string };
    readonly id?: { readonly name?: string } | null;
    readonly key?: { readonly name?: string; readonly id?: { readonly name: string } };
  };
  readonly parentPath: NodePath | null;
  isFunction(): boolean;
  getFunctionParent(): NodePath | null;
}

/** Two words with a space between them. Codes, keys and names have no spaces, so they are still mutated. */
const PROSE = /[a-z][,:;]? [a-z]/i;

/** Stryker passes no options to a plugin that does not import its API, so the sample comes from the environment. */
const [part = 1, parts = 1] = process.env["MUTATE_SAMPLE"]?.split("/").map(Number) ?? [];

function shouldIgnore(path: NodePath): string | undefined {
  const { type, value, quasis, callee } = path.node;
  const text = type === "StringLiteral" ? String(value) : quasis?.map((each) => each.value.raw).join("x");
  if (text !== undefined && PROSE.test(text)) return "wording";
  if (callee?.name === "assert" || callee?.name === "unreachable") return "assertions";
  if (path.isFunction() && path.getFunctionParent() === null && !isInSample(path)) return "not in the sample";
  return undefined;
}

/** Samples by a hash of the function's name, so that the sample stays the same while you edit the code. */
function isInSample(path: NodePath): boolean {
  return createHash("sha256").update(findName(path)).digest().readUInt32BE() % parts === part - 1;
}

function findName(path: NodePath | null): string {
  if (path === null) return "";
  const { id, key } = path.node;
  return id?.name ?? key?.name ?? key?.id?.name ?? findName(path.parentPath);
}

export const strykerPlugins = [{ kind: "Ignore", name: "quorate", value: { shouldIgnore } }];
