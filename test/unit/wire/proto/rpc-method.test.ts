import { expect, test } from "vitest";
import { METHODS } from "#test/support/api-methods.ts";
import type { RpcMethodInfo } from "#wire/proto/rpc-method.ts";

const names = (matches: (method: RpcMethodInfo) => boolean): string =>
  METHODS.filter(matches)
    .map(({ path }) => path.split("/")[2])
    .join(" ");

test("only reads, keep-alives and sign-ins may be retried", () => {
  expect(names((method) => method.isRepeatable)).toBe(
    "Range RangeStream Watch LeaseKeepAlive LeaseTimeToLive LeaseLeases MemberList Status Hash HashKV Snapshot " +
      "AuthStatus Authenticate UserGet UserList RoleGet RoleList Leader Observe",
  );
});

test("streaming methods are marked as server or bidirectional streams", () => {
  expect(names(({ type }) => type === "server_stream")).toBe("RangeStream Snapshot Observe");
  expect(names(({ type }) => type === "bidi_stream")).toBe("Watch LeaseKeepAlive");
});
