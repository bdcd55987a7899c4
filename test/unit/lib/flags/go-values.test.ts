import { describe, expect, test } from "vitest";
import { boolean, text } from "#lib/flags/flags.ts";
import { goChoice, goDuration, goInteger, goList, goOrigins, goUrls } from "#lib/flags/go-values.ts";
import { formatGoDuration, parseGoDuration } from "#lib/go/duration.ts";

describe("as a Go integer flag,", () => {
  test.each([
    ["0", 0],
    ["42", 42],
    ["0x10", 16],
    ["0B101", 5],
    ["0o17", 15],
    ["017", 15],
    ["1_000", 1000],
    ["0x_ff", 255],
    ["18446744073709551615", Number.MAX_SAFE_INTEGER],
  ])("%s is %d", (given, value) => {
    expect(goInteger("", 1, "uint64").parse(given)).toBe(value);
  });

  test.each(["", "-1", "+1", "1.5", "abc", "08", "1__0", "1_", "_1", "0x", "1e3", " 1", "½"])(
    "%j is an invalid unsigned value",
    (given) => {
      expect(() => goInteger("", 1, "uint").parse(given)).toThrow(/^parse error$/);
    },
  );

  test.each([
    ["-1", -1],
    ["+1", 1],
    ["-0x10", -16],
    ["-9223372036854775808", -Number.MAX_SAFE_INTEGER],
  ])("the signed value %s is %d", (given, value) => {
    expect(goInteger("", 1, "int64").parse(given)).toBe(value);
  });

  test.each([
    ["uint", "18446744073709551616"],
    ["int", "9223372036854775808"],
  ] as const)("%s rejects %s as out of range", (kind, given) => {
    expect(() => goInteger("", 1, kind).parse(given)).toThrow(/^value out of range$/);
  });

  test("uint32 fails with strconv's messages, as in etcd", () => {
    const flag = goInteger("", 1, "uint32");
    expect(flag.parse("4294967295")).toBe(4_294_967_295);
    expect(() => flag.parse("4294967296")).toThrow(
      'strconv.ParseUint: parsing "4294967296": value out of range',
    );
    expect(() => flag.parse("x")).toThrow('strconv.ParseUint: parsing "x": invalid syntax');
  });
});

test("a boolean flag accepts Go's spellings and rejects others", () => {
  const flag = boolean("");
  expect(["1", "t", "T", "true", "TRUE", "True"].map(flag.parse)).toEqual(Array(6).fill(true));
  expect(["0", "f", "F", "false", "FALSE", "False"].map(flag.parse)).toEqual(Array(6).fill(false));
  for (const given of ["", "yes", "tRUE", "2"])
    expect(() => flag.parse(given)).toThrow("expected true or false");
});

describe("the Go duration", () => {
  test.each([
    ["0", 0],
    ["-0", -0],
    ["5s", 5000],
    ["1h15m30.5s", 4_530_500],
    [".5s", 500],
    ["1.s", 1000],
    ["-5ms", -5],
    ["+5ms", 5],
    ["100us", 0.1],
    ["100µs", 0.1],
    ["100μs", 0.1],
    ["1ns", 1e-6],
    ["2540400h", 2_540_400 * 3_600_000],
  ])("%s is %d ms", (given, ms) => {
    expect(parseGoDuration(given)).toBeCloseTo(ms, 9);
  });

  test.each([
    ["", 'time: invalid duration ""'],
    ["5", 'time: missing unit in duration "5"'],
    ["5s5", 'time: missing unit in duration "5s5"'],
    ["x", 'time: invalid duration "x"'],
    ["5 s", 'time: unknown unit " s" in duration "5 s"'],
    ["5d", 'time: unknown unit "d" in duration "5d"'],
    [".s", 'time: invalid duration ".s"'],
    ["2600000h", 'time: invalid duration "2600000h"'],
  ])("%j is invalid", (given, message) => {
    expect(() => parseGoDuration(given)).toThrow(message);
    expect(() => goDuration("", "5s").parse(given)).toThrow(message);
  });

  test.each([
    [0, "0s"],
    [5000, "5s"],
    [60_000, "1m0s"],
    [7_200_000, "2h0m0s"],
    [1500, "1.5s"],
    [100, "100ms"],
    [1.5, "1.5ms"],
    [0.1, "100µs"],
    [1e-6, "1ns"],
    [-5000, "-5s"],
  ])("%d ms is formatted as %s", (ms, given) => {
    expect(formatGoDuration(ms)).toBe(given);
  });
});

test("an invalid choice lists the valid ones", () => {
  const flag = goChoice("", ["new", "existing"], "new");
  expect(flag.parse("existing")).toBe("existing");
  expect(() => flag.parse("old")).toThrow("invalid value; expected new or existing");
  expect(() => flag.parse("")).toThrow("invalid value");
});

test("a text flag may be empty, and a list flag keeps its order unless it is unique", () => {
  expect(text("", "x").parse("")).toBe("");
  expect(goList("", [], { dropsEmpty: true }).parse("b,a,b, c")).toEqual(["b", "a", "b", " c"]);
  expect(goList("", ["*"], { unique: true, dropsEmpty: true }).parse("b,a,b")).toEqual(["a", "b"]);
  expect(goList("", ["*"], { unique: true, dropsEmpty: true }).parse("")).toEqual([]);
});

test("an empty list of URLs falls back to the default", () => {
  const flag = goUrls("", "http://localhost:2380");
  expect(flag.parse("").map((url) => url.text)).toEqual(["http://localhost:2380"]);
  expect(flag.parse("http://b:1,http://a:1").map((url) => url.text)).toEqual(["http://a:1", "http://b:1"]);
  expect(goUrls("").parse("")).toEqual([]);
});

test("an origins flag accepts *, URLs or none, and rejects a bare host", () => {
  expect(goOrigins("").parse("*")).toEqual(["*"]);
  expect(goOrigins("").parse("https://b:1,http://a:2")).toEqual(["http://a:2", "https://b:1"]);
  expect(goOrigins("").parse("")).toEqual([]);
  expect(() => goOrigins("").parse("example.com")).toThrow("URL scheme must be");
});
