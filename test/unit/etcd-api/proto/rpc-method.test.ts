import type { DescMethod } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { isRepeatable } from "#etcd-api/proto/rpc-method.ts";
import { METHODS } from "#test/support/api-methods.ts";

const names = (matches: (method: DescMethod) => boolean): string =>
  METHODS.filter(matches)
    .map(({ name }) => name)
    .join(" ");

test("only reads, keep-alives and sign-ins may be retried", () => {
  expect(names(isRepeatable)).toBe(
    "Range RangeStream Watch LeaseKeepAlive LeaseTimeToLive LeaseLeases MemberList Status Hash HashKV Snapshot " +
      "AuthStatus Authenticate UserGet UserList RoleGet RoleList Leader Observe",
  );
});

test("streaming methods are marked as server or bidirectional streams", () => {
  expect(names(({ methodKind }) => methodKind === "server_streaming")).toBe("RangeStream Snapshot Observe");
  expect(names(({ methodKind }) => methodKind === "bidi_streaming")).toBe("Watch LeaseKeepAlive");
});
