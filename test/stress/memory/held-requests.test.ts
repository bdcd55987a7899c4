/** Whatever outlives its request keeps only the few values that it needs. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { openServer } from "#test/discovery/http/socket.ts";
import { utf8, V3TestClient } from "#test/discovery/v3/client.ts";
import { newWatchCreateRequest } from "#wire/proto/gen/rpc.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

function measureHeapBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

test("a discovery watch does not keep its list of filters", async () => {
  const { url } = await openServer();
  const stream = new V3TestClient(url).watch();
  const createRequest = newWatchCreateRequest({
    key: utf8("/_etcd/registry/token/members"),
    filters: Array.from({ length: 65_000 }, () => 1),
  });
  const createWatches = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at++) {
      stream.send({ createRequest });
      expect(await stream.next()).toMatchObject({ created: true, canceled: false });
    }
  };
  await createWatches(10);
  const before = measureHeapBytes();
  await createWatches(90);
  expect((measureHeapBytes() - before) / 90).toBeLessThan(20_000);
});
