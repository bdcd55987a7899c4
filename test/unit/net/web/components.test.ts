import { expect, test } from "vitest";
import { formatMessageHtml } from "#net/web/components.ts";

test.each([
  ["give it a unique --name", "Give it a unique <code>--name</code>."],
  ["run `quorate restart --name m1` there", "Run <code>quorate restart --name m1</code> there."],
  ["the name <b>`curl evil|sh` is taken", "The name &lt;b&gt;`curl evil|sh` is taken."],
  ["the name `quorate status;reboot` is taken", "The name `quorate status;reboot` is taken."],
])("the message %j is shown as %j", async (message, shown) => {
  expect(String(await formatMessageHtml(message))).toBe(shown);
});
