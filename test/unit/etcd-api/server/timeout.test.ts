import { expect, test } from "vitest";
import { parseTimeout } from "#etcd-api/server/request-head.ts";

test.each([
  ["1H", 3_600_000],
  ["2M", 120_000],
  ["3S", 3000],
  ["4m", 4],
  ["5000u", 5],
  ["99999999n", 99.999999],
  ["0S", 0],
])("grpc-timeout %s is %d ms", (text, ms) => {
  expect(parseTimeout(text)).toBeCloseTo(ms, 9);
});

test.each([
  ["S", 'transport: timeout string is too short: "S"'],
  ["123456789S", 'transport: timeout string is too long: "123456789S"'],
  ["12s", 'transport: timeout unit is not recognized: "12s"'],
  ["-1S", 'strconv.ParseUint: parsing "-1": invalid syntax'],
])("grpc-timeout %s is rejected with grpc-go's message", (text, message) => {
  expect(parseTimeout(text)).toBe(message);
});
