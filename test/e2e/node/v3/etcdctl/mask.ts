/**
 * Masks the IDs, times, ports and file sizes in a transcript. IDs are numbered by first occurrence, whether they appear
 * in hexadecimal, in decimal or in a protobuf hex dump.
 */

/** A number in the three forms that etcdctl prints. */
interface KnownId {
  readonly name: string;
  readonly id: bigint;
}

const ID = /(?<![0-9a-zA-Z])(?:[0-9a-f]{13,16}|[1-9][0-9]{16,19})(?![0-9a-zA-Z])/g;

/** The replacements, applied in this order. */
const MASKS: readonly (readonly [pattern: RegExp, text: string])[] = [
  [/"ts":"[^"]*"/g, '"ts":"…"'],
  [/"took":(?:"[^"]*"|[\d.]+)/g, '"took":"…"'],
  [/"caller":"[^"]*"/g, '"caller":"…"'],
  [/0x[0-9a-f]+\??/g, "0x…"],
  [/^0a..08(?=<CLUSTER>)/gm, "0a…08"],
  [/\b3\.[45]\.\d\d\b/g, "VERSION"],
  [/\b(Member|cluster) {2,}/g, "$1 "],
  [/"(target|peer)":"[^"]*"/g, '"$1":"…"'],
  [/(Took" : )\S+/g, "$1…"],
  [/(\| (?:true|false) \| )[\d.]+[nmµ]?s/g, "$1…"],
  [/\b\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d[^ ]*/g, "…"],
  [/(took (?:= )?|after )[\d.]+[nmµ]?s/g, "$1…"],
  [/\b(remaining\()\d+(s\))/g, "$1…$2"],
  [/("ttl":)\d+/g, "$1…"],
  [/("(?:raft_term|raftTerm|raftIndex|raftAppliedIndex|dbSize|dbSizeInUse)":)\d+/g, "$1…"],
  [/("(?:RaftTerm|RaftIndex|RaftAppliedIndex|DBSize|DBSizeInUse)" ?: ?)\d+/g, "$1…"],
  [/\b\d+(?:\.\d+)? [kM]?B\b/g, "… B"],
  // The columns of etcdctl 3.6's status that depend on the database file and on timing.
  [/\b\d+%((?:,| \|) \S+ G?B(?:(?:,| \|) (?:true|false)){2})(?:(?:,| \|) \d+){3}/g, "…%$1 …"],
  [/\b\d+%(?=,| \|)/g, "…%"],
];

export class Masks {
  readonly #texts: readonly (readonly [text: string, name: string])[];
  readonly #ids: KnownId[];

  /** @param texts Replaced before anything else. @param ids IDs that have fixed names. */
  constructor(texts: ReadonlyMap<string, string>, ids: ReadonlyMap<string, bigint>) {
    this.#texts = [...texts].toSorted(([a], [b]) => b.length - a.length);
    this.#ids = [...ids].map(([name, id]) => ({ name, id }));
  }

  apply(printed: string): string {
    let text = normalizeTables(printed)
      .split("\n")
      .map((line) =>
        (/^[+|]/.test(line) ? line.replaceAll(/ +/g, " ").replaceAll(/-+/g, "-") : line).trimEnd(),
      )
      .join("\n");
    for (const [known, name] of this.#texts) text = text.replaceAll(known, name);
    text = text.replaceAll(ID, (word) => this.#maskId(word));
    for (const { name, id } of this.#ids) text = text.replaceAll(varintHex(id), `<${name}>`);
    for (const [pattern, instead] of MASKS) text = text.replaceAll(pattern, instead);
    // A race in the client decides whether it logs a call that it cancels on exit.
    return text.replaceAll(/(?:^|\n)\{[^\n]*desc = context canceled"\}(?=\n|$)/g, "").trimEnd();
  }

  #maskId(word: string): string {
    const readings = [BigInt(`0x${word}`), ...(/^\d+$/.test(word) ? [BigInt(word)] : [])];
    const known = this.#ids.find(({ id }) => readings.includes(id));
    if (known !== undefined) return known.name;
    // A short word of digits may be decimal or hexadecimal, so both readings get the name.
    const name = `ID${new Set(this.#ids.map((each) => each.name)).size + 1}`;
    this.#ids.push(...readings.map((id) => ({ name, id })));
    return name;
  }
}

/** Newer builds of etcdctl draw their tables with other characters. */
function normalizeTables(printed: string): string {
  return printed
    .replaceAll("│", "|")
    .replaceAll("─", "-")
    .replaceAll(/[┌┬┐├┼┤└┴┘]/g, "+");
}

/** An unsigned varint, as a hex dump shows it. */
function varintHex(id: bigint): string {
  let hex = "";
  let rest = id;
  do {
    const septet = Number(rest & 0x7fn);
    rest >>= 7n;
    hex += (septet | (rest > 0n ? 0x80 : 0)).toString(16).padStart(2, "0");
  } while (rest > 0n);
  return hex;
}
