/**
 * Whether something listens at a URL, which certificate it shows, and whether it speaks what the URL says: for those who look
 * for a fault.
 */
import type { X509Certificate } from "node:crypto";
import { TLSSocket } from "node:tls";
import type { ClientTls } from "../pki/tls.ts";
import { tlsErrorText } from "../pki/tls-error.ts";
import { openSocket, readyEvent } from "./dial.ts";
import { authorityOf, type DialTarget, dialTarget } from "./dial-target.ts";

export interface PresentedCertificate {
  readonly certificate: X509Certificate;
  /** Why it is not accepted here, by OpenSSL's name; undefined where it is. */
  readonly refusal: string | undefined;
}

export type ProbeResult =
  | {
      readonly type: "connected";
      readonly shown: PresentedCertificate | undefined;
      /** What came first after the greeting, a character a byte; empty without one. */
      readonly answer: string;
    }
  /** Nobody listens there. */
  | { readonly type: "refused" }
  /** No answer in time: a firewall, or a machine that is off. */
  | { readonly type: "silent" }
  /** It takes connections, and says nothing: a member that waits for others, or hangs. */
  | { readonly type: "mute" }
  | { readonly type: "nameless" }
  /** The URL says https, and it speaks http. */
  | { readonly type: "noTls" }
  /** The URL says http, and it speaks TLS. */
  | { readonly type: "tls" }
  /** It wants to see a certificate of its own authority, and did not get one. */
  | { readonly type: "wantsCertificate" }
  | { readonly type: "failed"; readonly reason: string };

/** HTTP/2 begins so, with settings: under TLS 1.3 a server that wants a certificate says so only after the handshake. */
const HTTP2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/** How an alert and a handshake of TLS begin. */
const TLS_RECORDS = ["\x15\x03", "\x16\x03"];
const WANTS_CERTIFICATE =
  /certificate required|bad certificate|unknown certificate authority|handshake failure/;
/** Where it closes without a word. */
const CLOSED = "EOF";

/**
 * Connects, and goes. With https it looks at the certificate, whatever that is worth.
 * @param greets False: it need not speak.
 */
export async function probeConnection(
  url: string,
  tls: ClientTls,
  timeoutMs: number,
  greets = true,
): Promise<ProbeResult> {
  const place = dialTarget(url);
  if (place === undefined) return { type: "failed", reason: "it is no URL like http://10.0.1.10:2380" };
  const found = await connectTo(place, tls, timeoutMs, greets);
  if (found.type === "connected" && greets && !place.secure && speaksTls(found.answer))
    return { type: "tls" };
  if (found.type !== "failed" || !place.secure) return found;
  if (WANTS_CERTIFICATE.test(found.reason)) return { type: "wantsCertificate" };
  if (found.reason !== CLOSED) return found;
  // So does etcd's port for clients, whether it speaks no TLS, or misses a certificate.
  const plain = await connectTo({ ...place, secure: false }, tls, timeoutMs, true);
  const isPlain = plain.type === "connected" && plain.answer !== "" && !speaksTls(plain.answer);
  return { type: isPlain ? "noTls" : "wantsCertificate" };
}

/** Whether members reach each other where this came from: clients have another port. */
export const isPeerPortResponse = (answer: string): boolean =>
  /^HTTP\/1\.\d 200 [^]*\r\n\r\n.*\[\{"id":/s.test(answer);

const speaksTls = (answer: string): boolean =>
  answer === "" ||
  TLS_RECORDS.some((begin) => answer.startsWith(begin)) ||
  answer.includes("HTTP request to an HTTPS server");

async function connectTo(
  place: DialTarget,
  tls: ClientTls,
  timeoutMs: number,
  greets: boolean,
): Promise<ProbeResult> {
  const { socketPath, secure } = place;
  const greeting = secure
    ? HTTP2
    : `GET /members HTTP/1.1\r\nHost: ${socketPath === undefined ? authorityOf(place) : "localhost"}\r\nConnection: close\r\n\r\n`;
  return new Promise((resolve) => {
    const socket = openSocket(place, { tls: () => ({ ...tls.options(), rejectUnauthorized: false }) });
    let shown: PresentedCertificate | undefined;
    let silence: ProbeResult = { type: "silent" };
    const timer = setTimeout(() => settle(silence), timeoutMs);
    const settle = (connection: ProbeResult): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(connection);
    };
    const settleWith = (answer: string): void => settle({ type: "connected", shown, answer });
    socket.once("error", (failure) => settle(failureOf(failure)));
    // Before a handshake it is the system that takes connections, not the program.
    socket.once("connect", () => (silence = { type: "mute" }));
    socket.once(readyEvent(place), () => {
      if (socket instanceof TLSSocket) {
        const certificate = socket.getPeerX509Certificate();
        // A code, whatever Node's types say.
        const refusal = socket.authorized ? undefined : String(socket.authorizationError);
        shown = certificate === undefined ? undefined : { certificate, refusal };
      }
      if (!greets) return settleWith("");
      socket.write(greeting, "latin1");
      socket.once("data", (bytes: Buffer) => settleWith(bytes.toString("latin1")));
      socket.once("end", () => settleWith(""));
    });
  });
}

function failureOf(failure: Error): ProbeResult {
  // One for each address of a name.
  const [first = failure] = failure instanceof AggregateError ? (failure.errors as Error[]) : [failure];
  const code = "code" in first ? first.code : undefined;
  if (code === "ECONNREFUSED" || code === "ENOENT") return { type: "refused" };
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") return { type: "nameless" };
  if (code === "ETIMEDOUT" || code === "EHOSTUNREACH" || code === "ENETUNREACH") return { type: "silent" };
  if (code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG")
    return { type: "noTls" };
  return { type: "failed", reason: tlsErrorText(first) };
}
