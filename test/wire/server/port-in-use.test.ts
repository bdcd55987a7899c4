import { expect, test } from "vitest";
import { portInUse } from "#wire/server/port-in-use.ts";

test.each([
  [2379, "systemctl status etcd"],
  [8087, "npm run up"],
  [53, "systemd-resolved"],
])("the error for port %d in use suggests %j", (port, holder) => {
  expect(portInUse(port, "--flag").problem).toContain(holder);
});
