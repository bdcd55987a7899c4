/**
 * Diagnoses a URL below the HTTP level: whether a server listens, whether it uses TLS, and which certificate it has.
 */
import type { X509Certificate } from "node:crypto";
import { TLSSocket } from "node:tls";
import type { ClientTls } from "../pki/tls.ts";
import { describeTlsError, isCertificateRejected } from "../pki/tls-error.ts";
import { getReadyEvent, openSocket } from "./dial.ts";
import { type DialTarget, formatHostHeader, parseDialTarget } from "./dial-target.ts";

export interface PresentedCertificate {
  readonly certificate: X509Certificate;
  /** OpenSSL's code for why verification failed; undefined if it succeeded. */
  readonly refusal: string | undefined;
}

export type ProbeResult =
  | {
      readonly type: "connected";
      readonly shown: PresentedCertificate | undefined;
      /** The first bytes received after our greeting, as Latin-1; empty if there were none. */
      readonly answer: string;
    }
  | { readonly type: "refused" }
  /** Connecting timed out, which suggests a firewall or a machine that is off. */
  | { readonly type: "silent" }
  /** The server accepts the connection but sends nothing. It may be waiting for other members, or hung. */
  | { readonly type: "unresponsive" }
  | { readonly type: "unknownHost" }
  /** The URL is https, but the server does not use TLS. */
  | { readonly type: "noTls" }
  /** The URL is http, but the server uses TLS. */
  | { readonly type: "tls" }
  /** The server requires a client certificate from an authority that it trusts. */
  | { readonly type: "wantsCertificate" }
  | { readonly type: "failed"; readonly reason: string };

/** The HTTP/2 preface and SETTINGS. With TLS 1.3, a missing client certificate shows only after the handshake. */
const HTTP2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/** The first bytes of a TLS alert and of a TLS handshake record. */
const TLS_RECORDS = ["\x15\x03", "\x16\x03"];
/** The reason for a connection that closed without an alert. */
const CLOSED = "EOF";

/**
 * Opens a connection to see how the server responds, and closes it again. The server's certificate is reported even if
 * it is invalid.
 * @param sendsGreeting If false, nothing is sent and no response is expected.
 */
export async function probeConnection(
  url: string,
  tls: ClientTls,
  timeoutMs: number,
  sendsGreeting = true,
): Promise<ProbeResult> {
  const target = parseDialTarget(url);
  if (target === undefined) return { type: "failed", reason: "expected a URL such as http://10.0.1.10:2380" };
  const found = await connectTo(target, tls, timeoutMs, sendsGreeting);
  if (found.type === "connected" && sendsGreeting && !target.secure && looksLikeTls(found.answer))
    return { type: "tls" };
  if (found.type !== "failed" || !target.secure) return found;
  if (isCertificateRejected(found.reason)) return { type: "wantsCertificate" };
  if (found.reason !== CLOSED) return found;
  // etcd's client port closes silently both when it has no TLS and when it requires a certificate. A plain connection
  // tells the two cases apart.
  const plain = await connectTo({ ...target, secure: false }, tls, timeoutMs, true);
  const isPlain = plain.type === "connected" && plain.answer !== "" && !looksLikeTls(plain.answer);
  return { type: isPlain ? "noTls" : "wantsCertificate" };
}

const looksLikeTls = (answer: string): boolean =>
  answer === "" ||
  TLS_RECORDS.some((begin) => answer.startsWith(begin)) ||
  answer.includes("HTTP request to an HTTPS server");

async function connectTo(
  target: DialTarget,
  tls: ClientTls,
  timeoutMs: number,
  sendsGreeting: boolean,
): Promise<ProbeResult> {
  const { socketPath, secure } = target;
  const greeting = secure
    ? HTTP2
    : `GET /members HTTP/1.1\r\nHost: ${socketPath === undefined ? formatHostHeader(target) : "localhost"}\r\nConnection: close\r\n\r\n`;
  return new Promise((resolve) => {
    const socket = openSocket(target, { tls: () => ({ ...tls.options(), rejectUnauthorized: false }) });
    let shown: PresentedCertificate | undefined;
    let silence: ProbeResult = { type: "silent" };
    const timer = setTimeout(() => settle(silence), timeoutMs);
    const settle = (connection: ProbeResult): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(connection);
    };
    const settleWith = (answer: string): void => settle({ type: "connected", shown, answer });
    socket.once("error", (failure) => settle(toProbeResult(failure)));
    // The kernel completes the TCP handshake even if the program hangs.
    socket.once("connect", () => {
      silence = { type: "unresponsive" };
    });
    socket.once(getReadyEvent(target), () => {
      if (socket instanceof TLSSocket) {
        const certificate = socket.getPeerX509Certificate();
        // This is a string code, although Node's types say Error.
        const refusal = socket.authorized ? undefined : String(socket.authorizationError);
        shown = certificate === undefined ? undefined : { certificate, refusal };
      }
      if (!sendsGreeting) return settleWith("");
      socket.write(greeting, "latin1");
      socket.once("data", (bytes: Buffer) => settleWith(bytes.toString("latin1")));
      socket.once("end", () => settleWith(""));
    });
  });
}

function toProbeResult(failure: Error): ProbeResult {
  // A name with several addresses fails once for each.
  const [first = failure] = failure instanceof AggregateError ? (failure.errors as Error[]) : [failure];
  const code = "code" in first ? first.code : undefined;
  if (code === "ECONNREFUSED" || code === "ENOENT") return { type: "refused" };
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") return { type: "unknownHost" };
  if (code === "ETIMEDOUT" || code === "EHOSTUNREACH" || code === "ENETUNREACH") return { type: "silent" };
  if (code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG")
    return { type: "noTls" };
  return { type: "failed", reason: describeTlsError(first) };
}
