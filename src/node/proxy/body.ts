/**
 * Reads a whole request body, because the request may have to be sent again to another member. The slow-client budget
 * limits all bodies together.
 */
import type { IncomingMessage } from "node:http";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import { messageOf } from "#lib/errors.ts";

/** etcd accepts 1.5 MiB by default (`--max-request-bytes`), and a third more through its JSON gateway. */
export const BODY_BYTES_MAX = 32 * 1024 * 1024;

export type Body =
  | { readonly type: "body"; readonly bytes: Buffer }
  | { readonly type: "tooLong" }
  | { readonly type: "failed"; readonly message: string };

export async function readRequestBody(incoming: IncomingMessage): Promise<Body> {
  const body = new BodyBuffer();
  try {
    // A request that is too long is not destroyed, because it still gets a response.
    for await (const chunk of incoming.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      body.push(chunk);
      if (body.length > BODY_BYTES_MAX) return { type: "tooLong" };
    }
    return { type: "body", bytes: body.take() };
  } catch (error) {
    return { type: "failed", message: messageOf(error) };
  }
}
