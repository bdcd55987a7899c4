import { expect, test, vi } from "vitest";
import { OpenPolls } from "#discovery/access/open-polls.ts";

test("a poll that ends twice frees only its own place", () => {
  const onLimit = vi.fn<(client: string) => void>();
  const polls = new OpenPolls(2, onLimit);
  const add = () => polls.add("10.0.0.1", () => undefined);
  const release = add();
  add();
  release?.();
  release?.();
  expect([add(), add(), polls.size]).toEqual([expect.any(Function), undefined, 2]);
  expect(onLimit.mock.calls).toEqual([["10.0.0.1"]]);
});
