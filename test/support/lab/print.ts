/**
 * Compares the output shown in a document with the real output. `…` matches anything, and a date matches any date. Each
 * ID in the document is bound to the real ID at its first occurrence.
 */

/** Matches tokens, and member and cluster IDs without leading zeros. etcdctl pads short IDs with spaces. */
const ID = String.raw`\b(?:[0-9a-f]{12,16}|[0-9a-f]{32})\b`;
const IDS = new RegExp(ID, "g");
const DAY = String.raw`\b20\d\d-\d\d-\d\d\b`;
const PIECES = new RegExp(`…|(${ID})|(${DAY})|[^]`, "g");

export class Print {
  /** Maps the document's IDs to those of this run. */
  readonly #ids = new Map<string, string>();

  /** Returns a command of the document, with its IDs replaced by those of this run. */
  command(text: string): string {
    return text.replaceAll(IDS, (id) => this.#ids.get(id) ?? id);
  }

  /** Returns whether the real output matches the output in the document. A match also binds the document's IDs. */
  matches(printed: string, page: string): boolean {
    const unknown: string[] = [];
    const pattern = page
      .trim()
      .replaceAll(PIECES, (piece, id: string | undefined, day: string | undefined) => {
        if (piece === "…") return "[^]*?";
        if (day !== undefined) return DAY;
        if (id === undefined) return RegExp.escape(piece);
        const known = this.#ids.get(id);
        if (known !== undefined) return ` *${known}`;
        const again = unknown.indexOf(id) + 1;
        if (again > 0) return ` *\\${again}`;
        unknown.push(id);
        return ` *(${ID})`;
      });
    const found = new RegExp(`^${pattern}$`).exec(printed.trim());
    if (found === null) return false;
    for (const [index, id] of unknown.entries()) this.#ids.set(id, found[index + 1] ?? id);
    return true;
  }
}
