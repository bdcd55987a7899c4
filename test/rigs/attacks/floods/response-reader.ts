/** Finds the statuses and ends of the responses on a connection, without looking at their bodies. */

/** Yields the number of bytes to skip, or the delimiter or length of the next text that it needs. */
type Parser = Generator<{ skip: number } | { until: string } | { take: number }, never, string>;

/**
 * Returns a function that takes each chunk of input. It keeps no reference to the chunk, so the caller may reuse the
 * buffer.
 */
export function createResponseReader(
  protocol: "http" | "dns",
  onStatus: (status: number) => void,
  onEnd: () => void,
): (chunk: Buffer) => void {
  const parser = (protocol === "http" ? parseHttp : parseDns)(onStatus, onEnd);
  let need = parser.next("").value;
  let rest = Buffer.alloc(0);
  return (chunk) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    for (;;) {
      if ("skip" in need) {
        const skipped = Math.min(need.skip, bytes.length - at);
        at += skipped;
        need.skip -= skipped;
        if (need.skip > 0) break;
        need = parser.next("").value;
        continue;
      }
      const found = "take" in need ? at : bytes.indexOf(need.until, at, "latin1");
      const end = found + ("take" in need ? need.take : need.until.length);
      if (found < 0 || end > bytes.length) break;
      need = parser.next(bytes.toString("latin1", at, end)).value;
      at = end;
    }
    rest = Buffer.from(bytes.subarray(at));
  };
}

function* parseHttp(onStatus: (status: number) => void, onEnd: () => void): Parser {
  for (;;) {
    const head = yield { until: "\r\n\r\n" };
    onStatus(Number(head.slice(9, 12)));
    yield { skip: Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0) };
    for (let hasChunks = /^transfer-encoding: chunked/im.test(head); hasChunks;) {
      const length = Number.parseInt(yield { until: "\r\n" }, 16);
      yield { skip: length + 2 };
      hasChunks = length > 0;
    }
    onEnd();
  }
}

/** The first six bytes are the length, the ID and the flags (RFC 1035 §4.2.2). */
function* parseDns(onStatus: (status: number) => void, onEnd: () => void): Parser {
  for (;;) {
    const head = yield { take: 6 };
    onStatus(head.charCodeAt(5) & 0xf);
    yield { skip: head.charCodeAt(0) * 256 + head.charCodeAt(1) - 4 };
    onEnd();
  }
}
