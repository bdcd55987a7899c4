/** An HTTP/2 connection to the service, with Node's own client. */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type SecureClientSessionOptions,
} from "node:http2";
import { onTestFinished } from "vitest";

export interface Http2Response {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly text: string;
  /** The RST_STREAM error code, or 0 if the stream ended normally. */
  readonly resetCode: number;
}

export interface Client {
  readonly session: ClientHttp2Session;
  /**
   * Sends a request.
   * @param body Omit it to send no body. Pass null to leave the request's stream open.
   */
  readonly send: (
    method: string,
    path: string,
    body?: string | null,
    headers?: Record<string, string>,
  ) => Sent;
  /** Sends a request and waits for the whole response. */
  readonly request: (...request: Parameters<Client["send"]>) => Promise<Http2Response>;
  readonly closed: Promise<void>;
}

export interface Sent {
  readonly stream: ClientHttp2Stream;
  readonly headers: Promise<Http2Response["headers"]>;
  readonly answer: Promise<Http2Response>;
}

/** Opens a connection, which is closed when the test ends. */
export function openClient(url: string, options: SecureClientSessionOptions = {}): Client {
  const session = connect(url, options);
  onTestFinished(() => session.destroy());
  session.on("error", () => undefined);
  const closed = new Promise<void>((resolve) => {
    session.once("close", resolve);
  });
  const send: Client["send"] = (method, path, body, headers = {}) => {
    const stream = session.request(
      { ":method": method, ":path": path, ...headers },
      { endStream: body === undefined },
    );
    let text = "";
    let received: Record<string, unknown> = {};
    stream.setEncoding("utf8");
    stream.on("data", (chunk: string) => {
      text += chunk;
    });
    stream.on("error", () => undefined);
    const got = new Promise<Http2Response["headers"]>((resolve) => {
      stream.once("response", (response) => {
        received = response;
        resolve(response);
      });
    });
    const answer = new Promise<Http2Response>((resolve) => {
      stream.once("close", () =>
        resolve({
          status: Number(received[":status"] ?? 0),
          headers: received,
          text,
          resetCode: stream.rstCode ?? 0,
        }),
      );
    });
    if (typeof body === "string") stream.end(body);
    return { stream, headers: got, answer };
  };
  return { session, send, request: (...request) => send(...request).answer, closed };
}

/** Encodes the form body of a registration. */
export function encodeRegistration(value: string): string {
  return `value=${encodeURIComponent(value)}`;
}
