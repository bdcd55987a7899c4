import { expect, test } from "vitest";
import { describePortInUse } from "#net/server/port-in-use.ts";

test.each([
  [2379, "systemctl status etcd"],
  [8087, "npm run up"],
  [53, "systemd-resolved"],
])("the error for port %d in use suggests %j", (port, holder) => {
  expect(describePortInUse(port, "--flag").problem).toContain(holder);
});
