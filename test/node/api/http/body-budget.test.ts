/** All bodies together have a bound. */
import { expect, test } from "vitest";
import { createBodyBudget } from "../../../../src/node/api/http/body-budget.ts";
import { BodyLostError, type Exchange } from "../../../../src/node/api/http/exchange.ts";

/** A request whose body comes when the test says so. */
function pending(length: number): {
  exchange: Exchange;
  done: (body: Buffer | undefined) => void;
  lose: () => void;
} {
  let settle: Parameters<Exchange["readBody"]> | undefined;
  const exchange: Exchange = {
    method: "PUT",
    path: "/",
    query: "",
    header: (name) => (name === "content-length" && length > 0 ? String(length) : ""),
    readBody: (...given) => {
      settle = given;
    },
    certificateNames: () => [],
  };
  return {
    exchange,
    done: (body) => settle?.[1](body),
    lose: () => settle?.[2](new BodyLostError()),
  };
}

test("what would be too much together is refused, until others are through", async () => {
  const budget = createBodyBudget(100);
  const [first, second, third] = [pending(60), pending(30), pending(20)];
  const reading = budget.read(first.exchange, 80);
  const also = budget.read(second.exchange, 80);
  expect(await budget.read(third.exchange, 80)).toBe("busy");
  first.done(Buffer.from("body"));
  expect(await reading).toEqual(Buffer.from("body"));
  const again = budget.read(third.exchange, 80);
  second.lose();
  await expect(also).rejects.toThrow(BodyLostError);
  third.done(undefined);
  expect(await again).toBeUndefined();
  // A body of unknown or of too great a length counts as the longest one that is taken.
  void budget.read(pending(0).exchange, 80);
  expect(await budget.read(pending(21).exchange, 80)).toBe("busy");
  void budget.read(pending(20).exchange, 80);
});
