/** Finds the cause of a failed request to a member. */
import { getErrorMessage } from "#lib/errors.ts";
import { WrongMemberError } from "#wire/etcd/member-connection.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import type { AccessFailure } from "../rules/membership/explain-access-failure.ts";

/** Matches the TLS errors of Go and OpenSSL. After a failed handshake, a gRPC status has only this text to go by. */
const TLS_FAILURE = /\b(?:x509|tls): |(?:^| )certificate\b|SSL alert number/;
const WILDCARD_URL = /^https?:\/\/(?:0\.0\.0\.0|\[::\]):/;

/** Classifies the error of a gRPC call to the client URL `url`. */
export function classifyClientFailure(error: unknown, url?: string): AccessFailure {
  const message = getErrorMessage(error);
  const text = url === undefined ? message : `${url}: ${message}`;
  if (message === RPC_ERRORS.noLeader.message) return { cause: "no-leader", text };
  if (TLS_FAILURE.test(message)) return { cause: "client-certificate", text };
  const isWrong = error instanceof WrongMemberError || WILDCARD_URL.test(url ?? "");
  return { cause: isWrong ? "wrong-address" : "unreachable", text };
}

/** Classifies an error from `requestMember`, whose cause is the socket's error. */
export function classifyPeerFailure(error: unknown): AccessFailure {
  const isTls = error instanceof Error && TLS_FAILURE.test(getErrorMessage(error.cause));
  return { cause: isTls ? "peer-certificate" : "unreachable", text: getErrorMessage(error) };
}
