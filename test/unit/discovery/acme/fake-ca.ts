/**
 * A CA that answers in place of the HTTP client. It follows RFC 8555 (§7.1.6 for the states, §7.4 for orders and
 * Retry-After, §7.5.1 for challenges) and RFC 9773 §4, but checks no signature.
 */
// oxlint-disable-next-line import/no-unassigned-import -- the X.509 library needs this polyfill first
import "reflect-metadata";
import { generateKeyPairSync } from "node:crypto";
import * as x509 from "@peculiar/x509";
import { toSigningOptions } from "#net/pki/signing.ts";

export const CA = "https://ca.test";
export const HOST = "discovery.example.com";
export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
/** The example of RFC 9773 §4.1, whose serial number needs a leading zero. */
const FIRST_ID = "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE";
const KEY_ID = "69885b6b87464041e1b37b847ba0ae2cde01c8d4";
const { privateKey } = generateKeyPairSync("ec", { namedCurve: "prime256v1" });

export interface CaResponse {
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly body: string;
}

interface Order {
  status: "pending" | "ready" | "processing" | "invalid";
  chain?: string;
  readyAtMs?: number;
}

export function respond(status: number, body: unknown, headers: Record<string, string> = {}): CaResponse {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  return { status, headers: { "replay-nonce": "nonce", ...headers }, body: text };
}

export class FakeCa {
  readonly orders: Order[] = [];
  /** How far the CA's clock is ahead of ours. */
  aheadMs = 0;
  issuanceMs = 1;
  /** The end of the first certificate's renewal window, which lasts an hour. The others get none. */
  renewByMs = Infinity;

  get issued(): number {
    return this.orders.filter(({ chain }) => chain !== undefined).length;
  }

  async answer(path: string, body = "{}"): Promise<CaResponse> {
    const { payload = "" } = JSON.parse(body) as { payload?: string };
    const { csr = "" } = JSON.parse(String(Buffer.from(payload, "base64url")) || "{}") as Record<
      string,
      string
    >;
    const [, kind, id = ""] = path.split("/");
    if (kind === "dir")
      return respond(200, {
        newNonce: `${CA}/nonce`,
        newAccount: `${CA}/account`,
        newOrder: `${CA}/new`,
        renewalInfo: `${CA}/info`,
      });
    if (kind === "nonce") return respond(204, "");
    if (kind === "account") return respond(201, { status: "valid" }, { location: `${CA}/account` });
    if (kind === "info") {
      const endMs = Math.min(id === FIRST_ID ? this.renewByMs : Infinity, Date.now() + 999 * DAY_MS);
      return respond(200, { suggestedWindow: { start: new Date(endMs - HOUR_MS), end: new Date(endMs) } });
    }
    if (kind === "new") return this.#describe(201, this.orders.push({ status: "pending" }) - 1);
    const order = this.orders[Number(id)];
    if (order === undefined) return respond(404, { detail: "no such order" });
    if (kind === "certificate") return respond(200, order.chain);
    if (kind === "challenge") order.status = "ready";
    if (kind === "authorization" || kind === "challenge") {
      const status = order.status === "pending" ? "pending" : "valid";
      const challenge = { type: "http-01", status, token: "token", url: `${CA}/challenge/${id}` };
      return respond(200, kind === "challenge" ? challenge : { status, challenges: [challenge] });
    }
    if (kind === "finalize") {
      if (order.status !== "ready") return respond(403, { type: "urn:ietf:params:acme:error:orderNotReady" });
      Object.assign(order, {
        status: "processing",
        chain: await this.#issue(csr),
        readyAtMs: Date.now() + this.issuanceMs,
      });
    }
    return this.#describe(200, Number(id));
  }

  #describe(code: number, id: number): CaResponse {
    const { status, readyAtMs = 0 } = this.orders[id] ?? {};
    const isDone = status === "processing" && readyAtMs <= Date.now();
    const links = { authorizations: [`${CA}/authorization/${id}`], finalize: `${CA}/finalize/${id}` };
    const order = {
      ...links,
      status,
      ...(isDone && { status: "valid", certificate: `${CA}/certificate/${id}` }),
    };
    const toHttpDate = (ms: number): string => new Date(ms + this.aheadMs).toUTCString();
    const later = readyAtMs > Date.now() + 1000 && { "retry-after": toHttpDate(readyAtMs) };
    return respond(code, order, { location: `${CA}/order/${id}`, date: toHttpDate(Date.now()), ...later });
  }

  async #issue(csr: string): Promise<string> {
    const now = Date.now() + this.aheadMs;
    const certificate = await x509.X509CertificateGenerator.create({
      ...toSigningOptions(privateKey),
      serialNumber: (0x87654321 + this.issued).toString(16),
      notBefore: new Date(now),
      notAfter: new Date(now + 90 * DAY_MS),
      publicKey: new x509.Pkcs10CertificateRequest(Buffer.from(csr, "base64url")).publicKey,
      subject: `CN=${HOST}`,
      issuer: "CN=ca",
      extensions: [
        new x509.SubjectAlternativeNameExtension([{ type: "dns", value: HOST }]),
        new x509.AuthorityKeyIdentifierExtension(KEY_ID),
      ],
    });
    return `${certificate.toString("pem")}\n`;
  }
}
