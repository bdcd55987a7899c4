/**
 * Grows a value along every optional field, list and string of its valibot schema, until the service rejects it. It knows
 * no field by name, so it also grows a field that is added later.
 */
import * as v from "valibot";

/** `markup` fills a string with a character that a page has to escape. */
export type AxisType = "optional" | "list" | "markup" | "length";

export interface Growth {
  /** A token's size is limited as a whole, so whatever grows first gets the room. */
  readonly order: readonly AxisType[];
  /** Addresses take long to parse, and names can be long. */
  readonly hosts: "ipv4" | "ipv6" | "names";
}

/** The parts of a valibot schema that tell its structure. */
interface Structure extends v.GenericSchema {
  readonly entries?: Readonly<Record<string, Structure>>;
  readonly wrapped?: Structure;
  readonly item?: Structure;
  readonly options?: readonly string[];
}

/** The size along each axis, by `TYPE PATH`. All items of a list have the same path. */
type Sizes = ReadonlyMap<string, number>;

const FIRST_SIZES: Readonly<Record<AxisType, number>> = { optional: 0, list: 1, markup: 0, length: 8 };
/** An axis has reached its limit once it cannot grow by this part of its size. */
const PRECISION = 1 / 8;
const ORDINARY_ITEMS = 3;

/** Returns a value as an honest cluster of three would send it. */
export function buildOrdinary<T>(schema: v.GenericSchema<unknown, T>): T {
  const outerLists = listAxes(schema, "").filter((axis) => axis.startsWith("list") && !axis.includes("[]"));
  return build(schema, new Map(outerLists.map((axis) => [axis, ORDINARY_ITEMS])), "ipv4") as T;
}

/** Returns the largest value that the schema and `isAccepted` both accept. */
export async function grow<T>(
  schema: v.GenericSchema<unknown, T>,
  { order, hosts }: Growth,
  isAccepted: (value: T) => Promise<boolean>,
): Promise<T> {
  const sizes = new Map<string, number>();
  let largest = build(schema, sizes, hosts) as T;
  if (!(await isAccepted(largest))) throw new Error(`even ${JSON.stringify(largest)} is rejected`);

  const tryToGrow = async (axis: string, size: number): Promise<boolean> => {
    const value = build(schema, new Map(sizes).set(axis, size), hosts) as T;
    const [before, after] = [JSON.stringify(largest), JSON.stringify(value)];
    const hasGrown = after !== before && after.length >= before.length;
    if (!hasGrown || !v.is(schema, value) || !(await isAccepted(value))) return false;
    sizes.set(axis, size);
    largest = value;
    return true;
  };

  // One axis can make room for another, because some limits depend on the number of members.
  for (const type of [...order, ...order]) {
    const axes = listAxes(schema, "").filter((axis) => axis.startsWith(type));
    const steps = new Map(axes.map((axis) => [axis, Math.max(1, FIRST_SIZES[type])]));
    // The axes take turns, so that lists within lists all get their part of the room.
    while (steps.size > 0)
      for (const [axis, step] of steps) {
        const size = sizes.get(axis) ?? FIRST_SIZES[type];
        const next = (await tryToGrow(axis, size + step)) ? step * 2 : Math.floor(step / 4);
        if (next === 0 || next < size * PRECISION) steps.delete(axis);
        else steps.set(axis, next);
      }
  }
  return largest;
}

function listAxes({ type, entries, wrapped, item }: Structure, path: string): string[] {
  if (entries) return Object.entries(entries).flatMap(([name, each]) => listAxes(each, `${path}.${name}`));
  if (wrapped) return [`optional ${path}`, ...listAxes(wrapped, path)];
  if (item) return [`list ${path}`, ...listAxes(item, `${path}[]`)];
  return type === "string" ? [`markup ${path}`, `length ${path}`] : [];
}

/** Every string is different from the others, because names, IDs and URLs must be. */
function build(root: Structure, sizes: Sizes, hosts: Growth["hosts"]): unknown {
  let count = 0;
  const visit = (schema: Structure, path: string): unknown => {
    const { entries, wrapped, item, options } = schema;
    const getSize = (type: AxisType): number => sizes.get(`${type} ${path}`) ?? FIRST_SIZES[type];
    if (entries)
      return Object.fromEntries(
        Object.entries(entries).map(([name, each]) => [name, visit(each, `${path}.${name}`)]),
      );
    if (wrapped) return getSize("optional") === 0 ? undefined : visit(wrapped, path);
    if (item) return Array.from({ length: getSize("list") }, () => visit(item, `${path}[]`));
    const texts = listTexts(++count, getSize("length"), getSize("markup") > 0, hosts);
    // The first option usually means that all is well, which leaves the least to render.
    const candidates = [...(options?.toReversed() ?? []), ...texts, 9, false];
    return candidates.find((each) => v.is(schema, each));
  };
  return visit(root, "");
}

/** Returns one text of each form that a schema may ask for. */
function listTexts(n: number, length: number, hasMarkup: boolean, hosts: Growth["hosts"]): string[] {
  const hex = n.toString(16);
  const host = {
    ipv4: `10.0.${n >> 8}.${n % 256}`,
    ipv6: `[2001:db8:1111:2222:3333:4444:5555:${hex}]`,
    names: `${hex.padStart(length, `${"h".repeat(50)}.`)}.test`,
  }[hosts];
  return [
    ...(hasMarkup ? [hex.padStart(length, "<")] : []),
    hex.padStart(length, "f0"),
    hex.padStart(32, "f0"),
    "A".repeat(length),
    `http://${host}:2380`,
  ];
}
