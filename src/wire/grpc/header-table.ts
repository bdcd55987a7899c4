/** The tables that header compression refers to: the fixed one, and the one that a connection builds. Pure. Source: RFC 7541 §2.3, §4, Appendix A. */

/** Of some, a value after a space. */
const ENTRIES = `
:authority|:method GET|:method POST|:path /|:path /index.html|:scheme http|:scheme https|:status 200|:status 204
:status 206|:status 304|:status 400|:status 404|:status 500|accept-charset|accept-encoding gzip, deflate
accept-language|accept-ranges|accept|access-control-allow-origin|age|allow|authorization|cache-control
content-disposition|content-encoding|content-language|content-length|content-location|content-range|content-type
cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range|if-unmodified-since
last-modified|link|location|max-forwards|proxy-authenticate|proxy-authorization|range|referer|refresh|retry-after
server|set-cookie|strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate`;
/** Name and value in turn; entry 1 is the first. */
const STATIC: readonly string[] = ENTRIES.trim()
  .split(/[|\n]/)
  .flatMap((entry) => {
    const [name = "", ...value] = entry.split(" ");
    return [name, value.join(" ")];
  });
const STATIC_ENTRIES: number = STATIC.length / 2;
/** What an entry costs besides its name and value. */
const OVERHEAD_BYTES = 32;

/** By name, and by name and value: the entry of the fixed table that comes first. */
const staticNames = new Map<string, number>();
const staticPairs = new Map<string, number>();
for (let entry = STATIC_ENTRIES; entry >= 1; entry--) {
  const name = STATIC[entry * 2 - 2] ?? "";
  staticNames.set(name, entry);
  staticPairs.set(pairKey(name, STATIC[entry * 2 - 1] ?? ""), entry);
}

function pairKey(name: string, value: string): string {
  return `${name}\n${value}`;
}

/** Bytes of a header, as both the table and SETTINGS_MAX_HEADER_LIST_SIZE count them. */
export function headerSize(name: string, value: string): number {
  return name.length + value.length + OVERHEAD_BYTES;
}

/** One end's view: the encoder's and the decoder's move alike. */
export class HeaderTable {
  /** Moves on with each change of what an index means, or will. */
  generation = 0;
  /** From the oldest to the newest. At most one for each 32 bytes of the limit: looking through them is cheap. */
  readonly #names: string[] = [];
  readonly #values: string[] = [];
  #bytes = 0;
  #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** @returns undefined where there is no such entry. */
  nameAt(index: number): string | undefined {
    if (index <= STATIC_ENTRIES) return STATIC[index * 2 - 2];
    return this.#names[this.#names.length - (index - STATIC_ENTRIES)];
  }

  /** Of an entry that has a name. */
  valueAt(index: number): string {
    if (index <= STATIC_ENTRIES) return STATIC[index * 2 - 1] ?? "";
    return this.#values[this.#values.length - (index - STATIC_ENTRIES)] ?? "";
  }

  /** @returns 0 where there is none. */
  indexOf(name: string, value: string): number {
    for (let at = this.#names.length - 1; at >= 0; at--) {
      if (this.#values[at] === value && this.#names[at] === name) {
        return STATIC_ENTRIES + this.#names.length - at;
      }
    }
    return staticPairs.get(pairKey(name, value)) ?? 0;
  }

  /** Of any entry with this name in the fixed table; 0 where there is none. */
  indexOfName(name: string): number {
    return staticNames.get(name) ?? 0;
  }

  /** Makes room first; what is larger than the whole table empties it, and is not kept. */
  add(name: string, value: string): void {
    const bytes = headerSize(name, value);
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
      this.#bytes -= headerSize(this.#names.shift() ?? "", this.#values.shift() ?? "");
      this.generation++;
    }
  }
}
