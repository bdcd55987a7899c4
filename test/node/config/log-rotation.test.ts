import { expect, test } from "vitest";
import { parseLogRotation } from "../../../src/node/config/log-rotation.ts";

test("etcd's default", () => {
  const json = '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}';
  expect(parseLogRotation(json)).toEqual({
    maxSizeMb: 100,
    maxAgeDays: 0,
    maxBackups: 0,
    localTime: false,
    compress: false,
  });
});

test("what is left out is 0 or false, and a size of 0 is 100; keys in any case, others do not matter", () => {
  expect(parseLogRotation("{}")).toMatchObject({ maxSizeMb: 100, maxBackups: 0 });
  expect(parseLogRotation('{"MaxSize": 7, "maxBackups": 3, "compress": true, "x": 1}')).toMatchObject({
    maxSizeMb: 7,
    maxBackups: 3,
    compress: true,
  });
});

test.each([
  ["{", /^improperly formatted log rotation config: /],
  ['{"maxsize": "x"}', /^invalid log rotation config: .*"x" into maxsize of type int/],
  ['{"maxage": 1.5}', /^invalid log rotation config: .*1\.5 into maxage/],
  ['{"compress": 1}', /^invalid log rotation config: .*1 into compress of type bool/],
  ["[]", /^invalid log rotation config: /],
])("%s is refused", (json, message) => {
  expect(() => parseLogRotation(json)).toThrow(message);
});
