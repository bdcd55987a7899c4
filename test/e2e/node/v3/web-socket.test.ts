/** Compares the JSON gateway over WebSocket between a real etcd and quorate. */
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { type ConnectOptions, connectWebSocket, type WebSocketClient } from "#test/support/web-socket.ts";

const CREATE = JSON.stringify({ create_request: { key: "YQ==", range_end: "Yg==", prev_kv: true } });

async function post(
  url: string,
  path: string,
  body: object,
  token = "",
): Promise<{ readonly token: string }> {
  const headers = { Authorization: token };
  const answer = await fetch(`${url}${path}`, { method: "POST", body: JSON.stringify(body), headers });
  return (await answer.json()) as { token: string };
}

/**
 * Normalises a response. IDs differ between clusters, and Debian's etcd formats errors differently (gateway.test.ts).
 */
function normalizeLine(line: string): unknown {
  if (!line.startsWith("{")) return line;
  const { error: _form, ...message } = JSON.parse(line, (name, value: unknown) =>
    ["cluster_id", "member_id", "raft_term"].includes(name) ? undefined : value,
  ) as Readonly<Record<string, unknown>>;
  return message;
}

async function listen(
  url: string,
  opened: (client: WebSocketClient) => unknown,
): Promise<readonly unknown[]> {
  const received: string[] = [];
  const connect = (path: string, options: ConnectOptions = {}): Promise<WebSocketClient> =>
    connectWebSocket(`${url.replace("http", "ws")}${path}`, options).then((client) => {
      opened(client);
      return client;
    });

  const watch = await connect("/v3/watch");
  watch.socket.send(CREATE);
  await watch.waitForMessages(1);
  await post(url, "/v3/kv/put", { key: "YQ==", value: "MQ==" });
  await post(url, "/v3/kv/put", { key: "YQ==", value: "PHRhZz4=" });
  received.push(...(await watch.waitForMessages(3)));
  watch.socket.send('{"cancel_request":{"watch_id":0}}');
  received.push(...(await watch.waitForMessages(4)).slice(3));
  watch.socket.close(1000);
  received.push(`closed with ${await watch.closed}`);

  await post(url, "/v3/lease/grant", { ID: 77, TTL: 1000 });
  const lease = await connect("/v3/lease/keepalive?method=GET");
  lease.socket.send('{"ID":77}');
  await lease.waitForMessages(1);
  lease.socket.send('{"ID":"77"}{"ID":78}');
  received.push(...(await lease.waitForMessages(3)));

  for (const [path, message] of [
    ["/v3/kv/range", '{"key":"YQ=="}'],
    ["/v3/kv/put", '{"key":""}'],
    ["/v3beta/kv/range", '{"key":"YQ==","count_only":true}'],
  ] as const) {
    const once = await connect(path);
    once.socket.send(message);
    const code = await once.closed;
    received.push(...(await once.waitForMessages(1)), `${path} closed with ${code}`);
  }

  for (const [path, body] of [
    ["user/add", { name: "root", password: "r" }],
    ["role/add", { name: "root" }],
    ["user/grant", { user: "root", role: "root" }],
    ["enable", {}],
  ] as const)
    await post(url, `/v3/auth/${path}`, body);
  const nobody = await connect("/v3/watch");
  nobody.socket.send(CREATE);
  received.push(...(await nobody.waitForMessages(1)));
  return received.map(normalizeLine);
}

test("the WebSocket gateway's streams, calls and close codes match etcd's", async (context) => {
  const [lab, [etcd, ours]] = openLab(context, requireBoth(etcd35, quorateNode));
  const opened = ({ socket }: WebSocketClient): void => lab.onClose(() => socket.terminate());
  const real = await startSingleMember(lab, etcd, "a");
  const node = await startSingleMember(lab, ours, "b");
  const expected = await listen(real.clientUrl, opened);
  expect(expected).toHaveLength(15);
  expect(await listen(node.clientUrl, opened)).toEqual(expected);

  // etcd accepts this subprotocol but does not find the token in it.
  const watchAs = async (url: string): Promise<string | undefined> => {
    const { token } = await post(url, "/v3/auth/authenticate", { name: "root", password: "r" });
    const client = await connectWebSocket(`${url.replace("http", "ws")}/v3/watch`, {
      protocols: ["Bearer", token],
    });
    opened(client);
    expect(client.socket.protocol).toBe("Bearer");
    client.socket.send(CREATE);
    return (await client.waitForMessages(1))[0];
  };
  expect(await watchAs(real.clientUrl)).toContain("invalid auth token");
  expect(await watchAs(node.clientUrl)).toMatch(/"created":true\}\}$/);
});
