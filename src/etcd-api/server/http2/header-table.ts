/** HPACK's static and dynamic tables. Pure. Source: RFC 7541 §2.3, §4, Appendix A. */

/** The static table. An entry is a name, optionally followed by a space and a value. */
const ENTRIES = `
:authority|:method GET|:method POST|:path /|:path /index.html|:scheme http|:scheme https|:status 200|:status 204
:status 206|:status 304|:status 400|:status 404|:status 500|accept-charset|accept-encoding gzip, deflate
accept-language|accept-ranges|accept|access-control-allow-origin|age|allow|authorization|cache-control
content-disposition|content-encoding|content-language|content-length|content-location|content-range|content-type
cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|if-unmodified-since
last-modified|link|location|max-forwards|proxy-authenticate|proxy-authorization|range|referer|refresh|retry-after
server|set-cookie|strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate`;
/** Alternating names and values. HPACK indexes start at 1. */
const STATIC: readonly string[] = ENTRIES.trim()
  .split(/[|\n]/)
  .flatMap((entry) => {
    const [name = "", ...value] = entry.split(" ");
    return [name, value.join(" ")];
  });
const STATIC_ENTRIES: number = STATIC.length / 2;
/** The size of an entry in addition to its name and value. */
const OVERHEAD_BYTES = 32;

/** The lowest static index of each name, and of each pair of name and value. */
const staticNames = new Map<string, number>();
const staticPairs = new Map<string, number>();
for (let entry = STATIC_ENTRIES; entry >= 1; entry--) {
  const name = STATIC[entry * 2 - 2] ?? "";
  staticNames.set(name, entry);
  staticPairs.set(toPairKey(name, STATIC[entry * 2 - 1] ?? ""), entry);
}

function toPairKey(name: string, value: string): string {
  return `${name}\n${value}`;
}

/** The size of a header, as both the table and SETTINGS_MAX_HEADER_LIST_SIZE count it. */
export function getHeaderSize(name: string, value: string): number {
  return name.length + value.length + OVERHEAD_BYTES;
}

/** The encoder and the remote decoder each keep a table, and change them in step. */
export class HeaderTable {
  /** Increases whenever the meaning of an index may have changed. */
  generation = 0;
  /** Entries from oldest to newest. Each takes at least 32 bytes of the limit, so a linear search is cheap. */
  readonly #names: string[] = [];
  readonly #values: string[] = [];
  #bytes = 0;
  #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  getName(index: number): string | undefined {
    if (index <= STATIC_ENTRIES) return STATIC[index * 2 - 2];
    return this.#names[this.#names.length - (index - STATIC_ENTRIES)];
  }

  /** Returns the value of an entry, which must exist. */
  getValue(index: number): string {
    if (index <= STATIC_ENTRIES) return STATIC[index * 2 - 1] ?? "";
    return this.#values[this.#values.length - (index - STATIC_ENTRIES)] ?? "";
  }

  /** Returns the index of the entry with this name and value, or 0 if there is none. */
  indexOf(name: string, value: string): number {
    for (let at = this.#names.length - 1; at >= 0; at--) {
      if (this.#values[at] === value && this.#names[at] === name) {
        return STATIC_ENTRIES + this.#names.length - at;
      }
    }
    return staticPairs.get(toPairKey(name, value)) ?? 0;
  }

  /** Returns the index of a static entry with this name, or 0 if there is none. The dynamic table is not searched. */
  indexOfName(name: string): number {
    return staticNames.get(name) ?? 0;
  }

  /** Adds an entry, and evicts old ones to make room. An entry larger than the table empties it and is not stored. */
  add(name: string, value: string): void {
    const bytes = getHeaderSize(name, value);
    this.#evict(this.#bytesMax - bytes);
    this.generation++;
    if (bytes > this.#bytesMax) return;
    this.#names.push(name);
    this.#values.push(value);
    this.#bytes += bytes;
  }

  resize(bytesMax: number): void {
    this.#bytesMax = bytesMax;
    this.generation++;
    this.#evict(bytesMax);
  }

  #evict(downTo: number): void {
    while (this.#bytes > downTo && this.#names.length > 0) {
      this.#bytes -= getHeaderSize(this.#names.shift() ?? "", this.#values.shift() ?? "");
      this.generation++;
    }
  }
}
