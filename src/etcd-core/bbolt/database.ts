/**
 * Reads the buckets of a bbolt file that is not being written. Files may come from other members, so every offset and
 * length is validated, and an error names the damaged page. Pure.
 */
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import {
  type BboltMeta,
  BUCKET_ELEMENT,
  BUCKET_HEAD_BYTES,
  ELEMENT_BYTES,
  isKeyBefore,
  META_BYTES,
  PAGE_HEAD_BYTES,
  PageFlag,
  type PageHead,
  readMeta,
  readPageHead,
  toDataView,
} from "./format.ts";
import type { BboltItem } from "./writer.ts";

/** A deeper tree would hold more keys than fit on any disk, so it can only come from a damaged file. */
const DEPTH_MAX = 32;

/** The possible page sizes, which are also the possible offsets of the second meta page. */
const PAGE_SIZES: readonly number[] = Array.from({ length: 15 }, (_, k) => 1024 << k);

/** An entry of a page: a value in a leaf, or a child pointer in a branch. */
interface Element {
  readonly flags: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The child's page id; 0 in a leaf. */
  readonly child: number;
}

/** A page with its overflow pages, or the page of an inline bucket. */
interface Page {
  readonly id: number;
  readonly head: PageHead;
  readonly bytes: Uint8Array;
}

/** Random access to the bytes of a file. */
export interface BboltSource {
  /** The name for error messages. */
  readonly name: string;
  readonly size: number;
  /** Reads `length` bytes, or fewer if the file has shrunk. A later read must not overwrite the result. */
  read(at: number, length: number): Uint8Array;
}

export class BboltDatabase {
  readonly #source: BboltSource;
  readonly #meta: BboltMeta;

  /** @throws RefusedError bbolt_damaged */
  constructor(source: BboltSource) {
    this.#source = source;
    this.#meta = this.#readNewestMeta();
  }

  /** The id of the last transaction. */
  get txid(): bigint {
    return this.#meta.txid;
  }

  /** The database size in bytes. The file may be longer. */
  get size(): number {
    return this.#meta.highWater * this.#meta.pageSize;
  }

  /** Returns the names of the buckets, in byte order. @throws RefusedError bbolt_damaged */
  listBuckets(): string[] {
    return [...this.#walk(this.#readPage(this.#meta.root))].flat().map(({ key }) => utf8Decode(key));
  }

  /**
   * Yields a bucket's items in key order, or nothing for a missing bucket. Keys and values are views that stay valid.
   * @throws RefusedError bbolt_damaged
   */
  *items(bucket: string): Generator<BboltItem> {
    const root = this.#findBucketRoot(bucket);
    if (root === undefined) return;
    for (const elements of this.#walk(root))
      for (const { flags, key, value } of elements) {
        if (flags !== 0)
          throw this.#damageError(root.id, "it has a nested bucket, so this is not an etcd database");
        yield { key, value };
      }
  }

  /**
   * Returns the value of a key, or undefined if the key or the bucket does not exist.
   * @throws RefusedError bbolt_damaged
   */
  get(bucket: string, key: Uint8Array): Uint8Array | undefined {
    const root = this.#findBucketRoot(bucket);
    return root === undefined ? undefined : this.#find(root, key)?.value;
  }

  /** Returns a bucket's greatest key, if it has any, without reading the others. @throws RefusedError bbolt_damaged */
  findLastKey(bucket: string): Uint8Array | undefined {
    const root = this.#findBucketRoot(bucket);
    return root && this.#findLeaf(root, () => true).at(-1)?.key;
  }

  #findBucketRoot(name: string): Page | undefined {
    const element = this.#find(this.#readPage(this.#meta.root), utf8Encode(name));
    if (element === undefined) return undefined;
    const { flags, value } = element;
    if (flags !== BUCKET_ELEMENT || value.length < BUCKET_HEAD_BYTES)
      throw this.#damageError(this.#meta.root, `${JSON.stringify(name)} is not a bucket`);
    const root = Number(toDataView(value).getBigUint64(0, true));
    if (root !== 0) return this.#readPage(root);
    const bytes = value.subarray(BUCKET_HEAD_BYTES);
    if (bytes.length < PAGE_HEAD_BYTES)
      throw this.#damageError(this.#meta.root, `the bucket ${JSON.stringify(name)} has no page`);
    return { id: this.#meta.root, head: readPageHead(bytes), bytes };
  }

  #find(root: Page, key: Uint8Array): Element | undefined {
    const leaf = this.#findLeaf(root, (element) => !isKeyBefore(key, element.key));
    return leaf.find((element) => Buffer.compare(element.key, key) === 0);
  }

  /** Returns the elements of the leaf that is reached by taking the last child of each branch that `mayEnter`. */
  #findLeaf(root: Page, mayEnter: (child: Element) => boolean): readonly Element[] {
    let page = root;
    for (let depth = 0; depth < DEPTH_MAX; depth += 1) {
      const elements = this.#readElements(page);
      if (page.head.flag === PageFlag.leaf) return elements;
      const below = elements.findLast(mayEnter);
      if (below === undefined) return [];
      page = this.#readPage(below.child);
    }
    throw this.#damageError(page.id, "the tree is too deep");
  }

  /**
   * Yields the elements of each leaf. Keys must increase strictly, so the walk ends even if pages form a cycle. Neither
   * pages nor elements may add up to more than the file, because a small file whose parts overlap could otherwise yield
   * terabytes.
   */
  *#walk(root: Page): Generator<readonly Element[]> {
    let last: Uint8Array | undefined;
    let pageBytes = 0;
    let elementBytes = 0;
    const check = ({ id }: Page, { key, value }: Element): void => {
      elementBytes += key.length + value.length;
      if (Math.max(pageBytes, elementBytes) > this.size) throw this.#damageError(id, "its contents overlap");
      if (last !== undefined && !isKeyBefore(last, key))
        throw this.#damageError(id, "its keys are not in order");
    };
    const path = [{ page: root, elements: this.#readElements(root), next: 0 }];
    for (let at = path.at(-1); at !== undefined; at = path.at(-1)) {
      const { page, elements } = at;
      if (page.head.flag === PageFlag.leaf) {
        for (const element of elements) {
          check(page, element);
          last = element.key;
        }
        yield elements;
        at.next = elements.length;
      }
      const element = elements[at.next];
      at.next += 1;
      if (element === undefined) {
        path.pop();
        continue;
      }
      check(page, element);
      const below = this.#readPage(element.child);
      pageBytes += below.bytes.length;
      if (path.length > DEPTH_MAX) throw this.#damageError(below.id, "the tree is too deep");
      if (below.head.count === 0) throw this.#damageError(below.id, "it is empty");
      path.push({ page: below, elements: this.#readElements(below), next: 0 });
    }
  }

  #readElements({ id, head, bytes }: Page): Element[] {
    if (head.flag !== PageFlag.leaf && head.flag !== PageFlag.branch)
      throw this.#damageError(id, `expected a leaf or branch, found type ${head.flag}`);
    const view = toDataView(bytes);
    const { buffer, byteOffset } = bytes;
    const slice = (from: number, length: number): Uint8Array => {
      if (from + length > bytes.length)
        throw this.#damageError(id, "an element extends past the end of the page");
      // This takes half as long as `subarray`.
      return new Uint8Array(buffer, byteOffset + from, length);
    };
    slice(PAGE_HEAD_BYTES, head.count * ELEMENT_BYTES);
    const elements: Element[] = [];
    for (let i = 0; i < head.count; i += 1) {
      const at = PAGE_HEAD_BYTES + i * ELEMENT_BYTES;
      if (head.flag === PageFlag.branch) {
        const key = slice(at + view.getUint32(at, true), view.getUint32(at + 4, true));
        const child = Number(view.getBigUint64(at + 8, true));
        elements.push({ flags: 0, key, value: EMPTY_BYTES, child });
      } else {
        const keyAt = at + view.getUint32(at + 4, true);
        const keyBytes = view.getUint32(at + 8, true);
        const value = slice(keyAt + keyBytes, view.getUint32(at + 12, true));
        elements.push({ flags: view.getUint32(at, true), key: slice(keyAt, keyBytes), value, child: 0 });
      }
    }
    return elements;
  }

  #readPage(id: number): Page {
    const { pageSize, highWater } = this.#meta;
    if (id < 2 || id >= highWater) throw this.#damageError(id, `valid pages are 2 to ${highWater - 1}`);
    const first = this.#readBytes(id * pageSize, pageSize);
    const head = readPageHead(first);
    if (head.id !== id) throw this.#damageError(id, `its header has page ID ${head.id}`);
    if (id + head.overflow >= highWater) throw this.#damageError(id, "it extends past the end of the file");
    const bytes =
      head.overflow === 0 ? first : this.#readBytes(id * pageSize, (head.overflow + 1) * pageSize);
    return { id, head, bytes };
  }

  #readNewestMeta(): BboltMeta {
    const first = this.#readMetaAt(0);
    // If the first meta page is valid, look for the second one only at that page size. Something that looks like a meta
    // page at another offset could be a value that a client stored.
    let second: BboltMeta | undefined;
    for (const at of first === undefined ? PAGE_SIZES : [first.pageSize]) second ??= this.#readMetaAt(at);
    const newest = (second?.txid ?? -1n) > (first?.txid ?? -1n) ? second : first;
    if (newest === undefined)
      throw this.#damageError(0, "no valid meta page: the file is incomplete or not a bbolt file");
    if (newest.highWater * newest.pageSize > this.#source.size)
      throw this.#damageError(
        0,
        `the file has ${this.#source.size} bytes of ${newest.highWater * newest.pageSize}`,
      );
    return newest;
  }

  #readMetaAt(at: number): BboltMeta | undefined {
    if (at + PAGE_HEAD_BYTES + META_BYTES > this.#source.size) return undefined;
    const meta = readMeta(this.#readBytes(at, PAGE_HEAD_BYTES + META_BYTES));
    if (meta === undefined || !PAGE_SIZES.includes(meta.pageSize)) return undefined;
    return at === 0 || at === meta.pageSize ? meta : undefined;
  }

  #readBytes(at: number, length: number): Uint8Array {
    const bytes = this.#source.read(at, length);
    if (bytes.length < length)
      throw new RefusedError("bbolt_damaged", `${this.#source.name} became shorter while it was read`);
    return bytes;
  }

  #damageError(page: number, what: string): RefusedError {
    return new RefusedError(
      "bbolt_damaged",
      `the bbolt file ${this.#source.name} is damaged: page ${page}: ${what}`,
    );
  }
}
