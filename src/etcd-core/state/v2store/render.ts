/**
 * Renders events and errors as etcd's JSON, with the same field order and omissions. Pure.
 * Source: etcd `server/etcdserver/api/v2store/{event,node_extern}.go`, `api/v2http/http.go` (trimEventPrefix).
 */
import { formatGoTime, toGoJsonString, toGoJsonStringPieces } from "#lib/go/json.ts";
import type { Event, NodeView } from "./event.ts";
import { V2_ERRORS, type V2Error } from "./v2-error.ts";

/** The directory that holds users' keys. Clients never see this prefix. */
const USERS_ROOT = "/1";

/** Renders a response body without a final newline, and strips `/1` from the keys. */
export function renderEvent(event: Event): string {
  return renderTrimmedEvent(event, USERS_ROOT.length);
}

/** The minimum length of every piece except the last. */
export const PIECE_CHARACTERS = 2 ** 16;

/**
 * Returns the total length of the event's value and previous value. If it is `PIECE_CHARACTERS` or more, use
 * `renderPieces`.
 */
export function getEventValueLength({ node, prevNode }: Event): number {
  return (node.value?.length ?? 0) + (prevNode?.value?.length ?? 0);
}

/** Like `renderEvent`, but lazily and in pieces, for long values and for listings, which may have millions of nodes. */
export function* renderPieces(event: Event): Generator<string, void, void> {
  let text = "";
  for (const piece of renderEventPieces(event)) {
    text += piece;
    if (text.length < PIECE_CHARACTERS) continue;
    yield text;
    text = "";
  }
  yield text;
}

function* renderEventPieces({ action, node, prevNode }: Event): Generator<string> {
  yield `{"action":"${action}","node":`;
  yield* renderNodePieces(node, USERS_ROOT.length);
  if (prevNode !== undefined) {
    yield ',"prevNode":';
    yield* renderNodePieces(prevNode, USERS_ROOT.length);
  }
  yield "}";
}

function* renderNodePieces(node: NodeView, skip: number): Generator<string> {
  const { key, value, nodes = [] } = node;
  if (nodes.length > 0) yield* renderDirectory(node, nodes, skip);
  else if (value === undefined) yield renderNode(node, skip);
  else {
    yield `{"key":${toGoJsonString(key.slice(skip))},"value":`;
    yield* toGoJsonStringPieces(value);
    yield renderNodeAttributes(node) + renderTail(node);
  }
}

/** Renders an error body without a final newline. */
export function renderError({ name, cause, index }: V2Error): string {
  const { code, message } = V2_ERRORS[name];
  const shown = cause.startsWith(USERS_ROOT) ? cause.slice(USERS_ROOT.length) : cause;
  const middle = shown === "" ? "" : `,"cause":${toGoJsonString(shown)}`;
  return `{"errorCode":${code},"message":"${message}"${middle},"index":${index}}`;
}

/** Renders an event for a snapshot, with full keys. */
export function renderSavedEvent(event: Event): string {
  const text = renderTrimmedEvent(event, 0);
  return event.refresh ? `${text.slice(0, -1)},"refresh":true}` : text;
}

/** Renders an event, leaving out the first `skip` characters of every key. */
function renderTrimmedEvent({ action, node, prevNode }: Event, skip: number): string {
  const text = `{"action":"${action}","node":${renderNode(node, skip)}`;
  return prevNode === undefined ? `${text}}` : `${text},"prevNode":${renderNode(prevNode, skip)}}`;
}

function renderNode(node: NodeView, skip: number): string {
  const { nodes } = node;
  if (nodes === undefined || nodes.length === 0) return renderHead(node, skip) + renderTail(node);
  return [...renderDirectory(node, nodes, skip)].join("");
}

interface Level {
  readonly node: NodeView;
  readonly nodes: readonly NodeView[];
  next: number;
}

/** Renders a directory in pieces. It uses an explicit stack, because a deep path could overflow the call stack. */
function* renderDirectory(root: NodeView, listed: readonly NodeView[], skip: number): Generator<string> {
  const levels: Level[] = [{ node: root, nodes: listed, next: 0 }];
  let text = `${renderHead(root, skip)},"nodes":[`;
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    if (text.length >= PIECE_CHARACTERS) {
      yield text;
      text = "";
    }
    const node = level.nodes[level.next];
    if (node === undefined) {
      text += `]${renderTail(level.node)}`;
      levels.pop();
      continue;
    }
    if (level.next > 0) text += ",";
    level.next += 1;
    if ((node.value?.length ?? 0) >= PIECE_CHARACTERS) {
      yield text;
      yield* renderNodePieces(node, skip);
      text = "";
      continue;
    }
    text += renderHead(node, skip);
    if (node.nodes === undefined || node.nodes.length === 0) {
      text += renderTail(node);
    } else {
      text += ',"nodes":[';
      levels.push({ node, nodes: node.nodes, next: 0 });
    }
  }
  yield text;
}

/** Renders the fields before `nodes`. */
function renderHead(node: NodeView, skip: number): string {
  const { key, value } = node;
  const shown = skip === 0 ? key : key.slice(skip);
  // Only the root of users' keys has an empty key, and it is a directory.
  if (shown === "") return '{"dir":true';
  let text = `{"key":${toGoJsonString(shown)}`;
  if (value !== undefined) text += `,"value":${toGoJsonString(value)}`;
  return text + renderNodeAttributes(node);
}

/** Renders the fields between `value` and `nodes`. */
function renderNodeAttributes({ dir, expiration, ttl }: NodeView): string {
  let text = dir ? ',"dir":true' : "";
  if (expiration !== undefined) text += `,"expiration":"${formatGoTime(expiration)}"`;
  if (ttl !== 0) text += `,"ttl":${ttl}`;
  return text;
}

/** Renders the fields after `nodes`. Only the roots have no indexes. */
function renderTail({ modifiedIndex, createdIndex }: NodeView): string {
  let text = "";
  if (modifiedIndex !== 0) text = `,"modifiedIndex":${modifiedIndex}`;
  if (createdIndex !== 0) text += `,"createdIndex":${createdIndex}`;
  return `${text}}`;
}
