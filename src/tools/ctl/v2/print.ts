/** Prints a response in the `--output` format. Source: etcd `etcdctl/ctlv2/command/format.go@v3.4.23`. */
import { goString } from "#lib/go/json.ts";
import { write } from "../output.ts";
import type { KeysResponse, Node } from "./keys.ts";

export function printResponse(response: KeysResponse, output: string): void {
  const formatter = Object.hasOwn(FORMATTERS, output)
    ? FORMATTERS[output as keyof typeof FORMATTERS]
    : undefined;
  if (formatter === undefined) process.stderr.write(`Unsupported output format: ${output}\n`);
  else write(formatter(response));
}

const FORMATTERS = {
  simple: ({ action, node, prevNode }: KeysResponse): string =>
    action === "delete" ? `PrevNode.Value: ${prevNode?.value ?? ""}\n` : `${node.value ?? ""}\n`,
  extended: ({ action, node, prevNode, index }: KeysResponse): string =>
    [
      `Key: ${node.key}`,
      `Created-Index: ${node.createdIndex}`,
      `Modified-Index: ${node.modifiedIndex}`,
      ...(prevNode === undefined ? [] : [`PrevNode.Value: ${prevNode.value ?? ""}`]),
      `TTL: ${node.ttl ?? 0}`,
      `Index: ${index}`,
      ...(action === "delete" ? [] : ["", node.value ?? ""]),
      "",
    ].join("\n"),
  json: ({ action, node, prevNode }: KeysResponse): string =>
    `{"action":${goString(action)},"node":${jsonOf(node)},"prevNode":${jsonOf(prevNode)}}\n`,
};

/** Writes the fields in Go's order. */
function jsonOf(node: Node | undefined): string {
  if (node === undefined) return "null";
  const { key, dir, value = "", nodes, createdIndex, modifiedIndex, expiration, ttl } = node;
  const fields = [
    `"key":${goString(key)}`,
    ...(dir === true ? ['"dir":true'] : []),
    `"value":${goString(value)}`,
    `"nodes":${nodes === undefined ? "null" : `[${nodes.map(jsonOf).join(",")}]`}`,
    `"createdIndex":${createdIndex}`,
    `"modifiedIndex":${modifiedIndex}`,
    ...(expiration === undefined ? [] : [`"expiration":${goString(expiration)}`]),
    ...(ttl === undefined || ttl === 0 ? [] : [`"ttl":${ttl}`]),
  ];
  return `{${fields.join(",")}}`;
}
