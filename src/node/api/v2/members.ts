/** `/v2/members`. Source: etcd `server/etcdserver/api/v2http/client.go` membersHandler, `httptypes/member.go`. */

import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { runRareWork } from "#lib/limits/one-at-a-time.ts";
import { ApiError } from "#node/replica/api-error.ts";
import { type Json, JsonError } from "../http/json-splitter.ts";
import { type ApiRequest, readJsonBody } from "../http/request.ts";
import {
  type ApiResponse,
  emptyResponse,
  type HeaderList,
  jsonResponse,
  messageError,
  methodNotAllowed,
} from "../http/response.ts";
import { parsePeerUrls } from "../peer-urls.ts";
import type { Authorizer } from "./auth/authorizer.ts";
import { findJsonField, getGoKindName, isObject, parseSingleJsonValue } from "./json-value.ts";
import type { V2Node } from "./v2-node.ts";

const PREFIX = "/v2/members";
const METHODS = ["GET", "POST", "DELETE", "PUT"];

export class MembersHandler {
  readonly #node: V2Node;
  readonly #authorizer: Authorizer;
  readonly #clusterHeaders: HeaderList;
  readonly #logger: Logger;

  constructor(node: V2Node, authorizer: Authorizer, logger: Logger) {
    this.#node = node;
    this.#authorizer = authorizer;
    this.#clusterHeaders = ["X-Etcd-Cluster-Id", node.clusterId.toString(16)];
    this.#logger = logger;
  }

  async handle(request: ApiRequest): Promise<ApiResponse> {
    if (!METHODS.includes(request.method)) return methodNotAllowed(METHODS.join(","));
    const name = request.path.slice(PREFIX.length).replace(/^\//, "");
    if (request.method === "GET") return this.#list(name);
    const id = request.method === "POST" ? undefined : parseMemberId(name);
    try {
      if (!(await this.#authorizer.isRoot(request))) return messageError(401, "Insufficient credentials");
      if (request.method !== "POST" && name === "") return methodNotAllowed("", this.#clusterHeaders);
      if (request.method !== "POST" && id === undefined)
        return this.#errorResponse(404, `No such member: ${name}`);
      return await this.#change(request, id);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return this.#toErrorResponse(error, request.method, id);
    }
  }

  #errorResponse(status: number, message: string): ApiResponse {
    return messageError(status, message, this.#clusterHeaders);
  }

  #list(name: string): ApiResponse {
    if (name === "") {
      const members = this.#node.members.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(encodeMember);
      return jsonResponse(200, `{"members":[${members.join(",")}]}\n`, this.#clusterHeaders);
    }
    if (name !== "leader") return this.#errorResponse(404, "Not found");
    const { leader } = this.#node;
    const member = leader === 0n ? undefined : this.#node.members.find(({ id }) => id === leader);
    if (member === undefined) return this.#errorResponse(503, "During election");
    return jsonResponse(200, `${encodeMember(member)}\n`, this.#clusterHeaders);
  }

  /** Adds, updates or removes a member. @param id Undefined for a new member. */
  async #change(request: ApiRequest, id: bigint | undefined): Promise<ApiResponse> {
    const node = this.#node;
    const urls = request.method === "DELETE" ? undefined : await readPeerUrls(request);
    if (urls !== undefined && !Array.isArray(urls)) return this.#errorResponse(urls.status, urls.message);
    if (id === undefined) {
      const member = await runRareWork(request, () => node.addMember(urls ?? [], false));
      return jsonResponse(201, `${encodeMember(member)}\n`, this.#clusterHeaders);
    }
    await runRareWork(request, () =>
      urls === undefined ? node.removeMember(id) : node.updateMember(id, urls),
    );
    return emptyResponse(204, this.#clusterHeaders);
  }

  #toErrorResponse({ reason, message }: ApiError, method: string, id: bigint | undefined): ApiResponse {
    const hexId = id?.toString(16);
    const verb = method === "POST" ? "add" : method === "PUT" ? "update" : "remove";
    if ((reason === "idExists" && verb === "add") || (reason === "peerUrlExists" && verb !== "remove"))
      return this.#errorResponse(409, message);
    if (reason === "idNotFound" && verb !== "add")
      return this.#errorResponse(404, `No such member: ${hexId}`);
    if (reason === "idRemoved" && verb === "remove")
      return this.#errorResponse(410, `Member permanently removed: ${hexId}`);
    this.#logger.warn({ ...(hexId && { "member-id": hexId }), error: message }, `failed to ${verb} a member`);
    return this.#errorResponse(500, "Internal Server Error");
  }
}

function encodeMember({ id, name, peerUrls, clientUrls }: Member): string {
  const list = (urls: readonly string[]): string => `[${urls.map(toGoJsonString).join(",")}]`;
  return `{"id":"${id.toString(16)}","name":${toGoJsonString(name)},"peerURLs":${list(peerUrls)},"clientURLs":${list(clientUrls)}}`;
}

function parseMemberId(text: string): bigint | undefined {
  const digits = text.replace(/^0+(?=.)/, "");
  return /^[0-9a-f]{1,16}$/i.test(digits) ? BigInt(`0x${digits}`) : undefined;
}

interface BadBody {
  readonly status: number;
  readonly message: string;
}

async function readPeerUrls(request: ApiRequest): Promise<string[] | BadBody> {
  const type = parseContentType(request.header("content-type"));
  if (type !== "application/json") {
    return { status: 415, message: `Bad Content-Type ${type}, accept application/json` };
  }
  const body = await readJsonBody(request);
  if (body === undefined) return { status: 400, message: "http: request body too large" };
  const result = parseSingleJsonValue(body.toString());
  if (result instanceof JsonError) return { status: 400, message: result.message };
  return decodePeerUrls(result);
}

/** Like etcd, trims and lower-cases the type only if it has parameters. */
function parseContentType(header: string): string {
  const end = header.indexOf(";");
  return end === -1 ? header : header.slice(0, end).toLowerCase().trim();
}

const GO_TYPE = 'struct { PeerURLs []string "json:\\"peerURLs\\"" }';

function decodePeerUrls(json: Json): string[] | BadBody {
  const badRequest = (message: string): BadBody => ({ status: 400, message });
  if (json !== null && !isObject(json))
    return badRequest(`json: cannot unmarshal ${getGoKindName(json)} into Go value of type ${GO_TYPE}`);
  const given = json === null ? null : (findJsonField(json, "peerURLs") ?? null);
  const wrongType = (value: Json, type: string): BadBody =>
    badRequest(
      `json: cannot unmarshal ${getGoKindName(value)} into Go struct field .peerURLs of type ${type}`,
    );
  if (given !== null && !Array.isArray(given)) return wrongType(given, "[]string");
  const texts: readonly Json[] = given ?? [];
  const bad = texts.find((text) => typeof text !== "string" && text !== null);
  if (bad !== undefined) return wrongType(bad, "string");
  try {
    return parsePeerUrls(texts.map((text) => (typeof text === "string" ? text : "")));
  } catch (error) {
    return badRequest(getErrorMessage(error));
  }
}
