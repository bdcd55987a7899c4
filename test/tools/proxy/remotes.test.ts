import { expect, test } from "vitest";
import { Remotes, type RemoteTarget } from "#tools/proxy/remotes.ts";

const target = (host: string, priority = 0, weight = 0): RemoteTarget => ({
  host,
  port: 1,
  priority,
  weight,
});
const picks = (remotes: Remotes, times: number): string =>
  Array.from({ length: times }, () => remotes.pick()?.host ?? "-").join("");

test("without weights each has its turn", () => {
  expect(picks(new Remotes([target("a"), target("b"), target("c")], () => 0), 6)).toBe("abcabc");
});

test("who cannot be reached has no turn until it can", () => {
  const remotes = new Remotes([target("a"), target("b")], () => 0);
  const [first] = remotes.all;
  if (first === undefined) throw new Error("no remote");
  first.isActive = false;
  expect(picks(remotes, 3)).toBe("bbb");
  first.isActive = true;
  expect(picks(remotes, 2)).toBe("ba");
});

test("another priority only counts when nobody of a better one is there", () => {
  const remotes = new Remotes([target("a", 2), target("b", 1), target("c", 1)], () => 0);
  expect(picks(remotes, 4)).toBe("bcbc");
  for (const remote of remotes.all) if (remote.priority === 1) remote.isActive = false;
  expect(picks(remotes, 2)).toBe("aa");
  for (const remote of remotes.all) remote.isActive = false;
  expect(remotes.pick()).toBeUndefined();
});

test("connections are shared by weight", () => {
  let random = 0;
  const remotes = new Remotes([target("a", 0, 1), target("b", 0, 3)], () => random);
  const at = (value: number): string => {
    random = value;
    return picks(remotes, 1);
  };
  expect([0, 0.24, 0.25, 0.5, 0.99].map(at).join("")).toBe("aabbb");
});

test("who has no weight gets hardly anything beside those that have", () => {
  let random = 0.5;
  const remotes = new Remotes([target("a", 0, 1), target("b", 0, 0)], () => random);
  expect(picks(remotes, 3)).toBe("aaa");
  random = 0.001;
  expect(picks(remotes, 1)).toBe("b");
});
