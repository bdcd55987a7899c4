/** `/v2/members`. Source: etcd `server/etcdserver/api/v2http/client.go` membersHandler, `httptypes/member.go`. */

import { goString } from "../../../lib/go-json.ts";
import type { Logger } from "../../../lib/logger.ts";
import type { Member } from "../../membership/member.ts";
import { ApiError } from "../../replica/api-error.ts";
import {
  type Answer,
  emptyAnswer,
  type Headers,
  jsonAnswer,
  messageError,
  methodNotAllowed,
} from "../http/answer.ts";
import type { Exchange, Handler } from "../http/exchange.ts";
import { readJsonBody } from "../http/json-body.ts";
import { type Json, JsonError } from "../http/json-splitter.ts";
import { parsePeerUrls } from "../peer-urls.ts";
import type { Gate } from "./auth/gate.ts";
import { fieldOf, isObject, kindOf, onlyJsonValue } from "./json-value.ts";
import type { NodePort } from "./node-port.ts";

const PREFIX = "/v2/members";
const METHODS = ["GET", "POST", "DELETE", "PUT"];

export interface MembersOptions {
  readonly node: NodePort;
  readonly gate: Gate;
  readonly logger: Logger;
}

export function createMembers({ node, gate, logger }: MembersOptions): Handler {
  const clusterHeaders: Headers = ["X-Etcd-Cluster-Id", node.clusterId.toString(16)];
  const refuse = (status: number, message: string): Answer => messageError(status, message, clusterHeaders);

  const list = (name: string): Answer => {
    if (name === "") {
      const members = node.members.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(encodeMember);
      return jsonAnswer(200, `{"members":[${members.join(",")}]}\n`, clusterHeaders);
    }
    if (name !== "leader") return refuse(404, "Not found");
    const { leader } = node;
    const member = leader === 0n ? undefined : node.members.find(({ id }) => id === leader);
    if (member === undefined) return refuse(503, "During election");
    return jsonAnswer(200, `${encodeMember(member)}\n`, clusterHeaders);
  };

  const add = async (exchange: Exchange): Promise<Answer> => {
    try {
      const urls = await peerUrlsOf(exchange);
      if (!Array.isArray(urls)) return refuse(urls.status, urls.message);
      const member = await node.addMember(urls, false);
      return jsonAnswer(201, `${encodeMember(member)}\n`, clusterHeaders);
    } catch (error) {
      return failed(error, "failed to add a member", undefined);
    }
  };

  const change = async (exchange: Exchange, id: bigint): Promise<Answer> => {
    const isRemoval = exchange.method === "DELETE";
    try {
      if (isRemoval) await node.removeMember(id);
      else {
        const urls = await peerUrlsOf(exchange);
        if (!Array.isArray(urls)) return refuse(urls.status, urls.message);
        await node.updateMember(id, urls);
      }
      return emptyAnswer(204, clusterHeaders);
    } catch (error) {
      return failed(
        error,
        isRemoval ? "failed to remove a member" : "failed to update a member",
        id,
        isRemoval,
      );
    }
  };

  /** Converts an ApiError to a response, and rethrows any other error. */
  const failed = (error: unknown, msg: string, id: bigint | undefined, isRemoval = false): Answer => {
    if (!(error instanceof ApiError)) throw error;
    const hexId = id?.toString(16) ?? "";
    if ((error.reason === "idExists" || error.reason === "peerUrlExists") && !isRemoval) {
      if (id === undefined || error.reason === "peerUrlExists") return refuse(409, error.message);
    }
    if (error.reason === "idNotFound" && id !== undefined) return refuse(404, `No such member: ${hexId}`);
    if (error.reason === "idRemoved" && isRemoval) return refuse(410, `Member permanently removed: ${hexId}`);
    logger.warn(msg, { ...(id === undefined ? {} : { "member-id": hexId }), error: error.message });
    return refuse(500, "Internal Server Error");
  };

  const serve = (exchange: Exchange): Answer | Promise<Answer> => {
    const name = exchange.path.slice(PREFIX.length).replace(/^\//, "");
    if (exchange.method === "GET") return list(name);
    if (exchange.method === "POST") return add(exchange);
    if (name === "") return methodNotAllowed("", clusterHeaders);
    const id = memberIdOf(name);
    return id === undefined ? refuse(404, `No such member: ${name}`) : change(exchange, id);
  };

  return async (exchange) => {
    if (!METHODS.includes(exchange.method)) return methodNotAllowed(METHODS.join(","));
    if (exchange.method === "GET") return serve(exchange);
    try {
      if (!(await gate.isRoot(exchange))) return messageError(401, "Insufficient credentials");
    } catch (error) {
      return failed(error, "failed to check who changes a member", undefined);
    }
    return serve(exchange);
  };
}

function encodeMember({ id, name, peerUrls, clientUrls }: Member): string {
  const list = (urls: readonly string[]): string => `[${urls.map(goString).join(",")}]`;
  return `{"id":"${id.toString(16)}","name":${goString(name)},"peerURLs":${list(peerUrls)},"clientURLs":${list(clientUrls)}}`;
}

function memberIdOf(text: string): bigint | undefined {
  const digits = text.replace(/^0+(?=.)/, "");
  return /^[0-9a-f]{1,16}$/i.test(digits) ? BigInt(`0x${digits}`) : undefined;
}

interface BadBody {
  readonly status: number;
  readonly message: string;
}

async function peerUrlsOf(exchange: Exchange): Promise<string[] | BadBody> {
  const type = mediaTypeOf(exchange.header("content-type"));
  if (type !== "application/json") {
    return { status: 415, message: `Bad Content-Type ${type}, accept application/json` };
  }
  const body = await readJsonBody(exchange);
  if (body === undefined) return { status: 400, message: "http: request body too large" };
  const result = onlyJsonValue(body.toString());
  if (result instanceof JsonError) return { status: 400, message: result.message };
  return checkedUrls(result);
}

/** Like etcd, trims and lower-cases the type only if it has parameters. */
function mediaTypeOf(header: string): string {
  const end = header.indexOf(";");
  return end === -1 ? header : header.slice(0, end).toLowerCase().trim();
}

const GO_TYPE = 'struct { PeerURLs []string "json:\\"peerURLs\\"" }';

function checkedUrls(json: Json): string[] | BadBody {
  const refuse = (message: string): BadBody => ({ status: 400, message });
  if (json !== null && !isObject(json))
    return refuse(`json: cannot unmarshal ${kindOf(json)} into Go value of type ${GO_TYPE}`);
  const given = json === null ? null : (fieldOf(json, "peerURLs") ?? null);
  const wrongType = (value: Json, type: string): BadBody =>
    refuse(`json: cannot unmarshal ${kindOf(value)} into Go struct field .peerURLs of type ${type}`);
  if (given !== null && !Array.isArray(given)) return wrongType(given, "[]string");
  const texts: readonly Json[] = given ?? [];
  const bad = texts.find((text) => typeof text !== "string" && text !== null);
  if (bad !== undefined) return wrongType(bad, "string");
  try {
    return parsePeerUrls(texts.map((text) => (typeof text === "string" ? text : "")));
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return refuse(error.message);
  }
}
