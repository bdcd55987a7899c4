/** Short requests that are slow to apply. */
import type { Attack } from "./attack.ts";
import { repeat, sendOk } from "./traffic.ts";

const times = <T>(length: number, item: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => item(at));
const post = (port: number, path: string, body: object): Promise<string> =>
  sendOk({ port, method: "POST", path: `/v3/${path}` }, JSON.stringify(body));
const FOLDER = { key: btoa("k"), range_end: btoa("l") };
const WRITE = { request_put: { key: btoa("w") } };
/** Sixty nested transactions, which stays within `--max-txn-ops`. */
const nested = (txn: (at: number) => object): object => ({
  success: [WRITE, ...times(60, (at) => ({ request_txn: txn(at) }))],
});

async function fill(port: number, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const puts = (at: number) =>
      times(60, (key) => ({ request_put: { key: btoa(`k${round}.${at}.${key}`) } }));
    await post(
      port,
      "kv/txn",
      nested((at) => ({ success: puts(at) })),
    );
  }
}

function repeatTxn(prepare: (port: number) => Promise<unknown>, txn: object): Attack {
  return {
    target: "node",
    async start({ port }) {
      await prepare(port);
      void repeat(
        { port, method: "POST", path: "/v3/kv/txn" },
        Buffer.from(JSON.stringify(nested(() => txn))),
      );
    },
  };
}

async function fillAndDelete(port: number): Promise<void> {
  await fill(port, 10);
  await post(port, "kv/deleterange", FOLDER);
}

export const HIDDEN_COSTS: Readonly<Record<string, Attack>> = {
  "comparing-large-values": repeatTxn(
    async (port) => {
      // This is more than the backend's caches hold.
      for (let at = 0; at < 60; at++)
        await post(port, "kv/put", { key: btoa(`v${at}`), value: btoa("v".repeat(1_000_000)) });
    },
    {
      compare: times(60, (at) => ({ key: btoa(`v${at}`), target: "VALUE", result: "NOT_EQUAL", value: "" })),
    },
  ),
  "comparing-deleted-keys": repeatTxn(fillAndDelete, { compare: times(60, () => FOLDER) }),
  "deleting-deleted-keys": repeatTxn(fillAndDelete, {
    success: times(60, () => ({ request_delete_range: FOLDER })),
  }),
};
