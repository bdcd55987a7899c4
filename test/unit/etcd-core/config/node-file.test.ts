import { describe, expect, test } from "vitest";
import { FILE_KEYS, readNodeFile } from "#etcd-core/config/node-file.ts";

const given = (text: string): Record<string, unknown> => Object.fromEntries(readNodeFile(text).given);

test("the config file accepts every type of value, in YAML and in JSON", () => {
  const expected = {
    name: "a",
    "snapshot-count": 10,
    "pre-vote": false,
    "grpc-keepalive-interval": 5000,
    "quota-backend-bytes": -1,
    "log-outputs": ["stderr", "/var/log/x"],
    "initial-cluster-state": "existing",
    cors: ["http://a:1"],
  };
  const yaml = `# a comment
name: a
snapshot-count: 10
pre-vote: no
grpc-keepalive-interval: 5000000000
quota-backend-bytes: -1
log-outputs: [stderr, /var/log/x]
initial-cluster-state: existing
cors: http://a:1
`;
  expect(given(yaml)).toEqual(expected);
  const json =
    '{"name":"a","snapshot-count":10,"pre-vote":false,"grpc-keepalive-interval":5000000000,"quota-backend-bytes":-1,' +
    '"log-outputs":["stderr","/var/log/x"],"initial-cluster-state":"existing","cors":"http://a:1"}';
  expect(given(json)).toEqual(expected);
});

test.for(["a,b", "[a, b]"])("host-whitelist may be %s", (value) => {
  expect(given(`host-whitelist: ${value}`)).toEqual({ "host-whitelist": ["a", "b"] });
});

test("keys are case-insensitive, and the last duplicate wins", () => {
  expect(given("NAME: a\nname: b\nName: c")).toEqual({ name: "c" });
});

test("null keeps the default, and so does an empty string unless the key takes free text", () => {
  expect(given("name: null\nsnapshot-count: ~\npre-vote:\ncipher-suites:\npeer-transport-security:")).toEqual(
    {},
  );
  expect(given("initial-cluster-state: ''\nproxy: ''\ncors: ''")).toEqual({});
  expect(given("name: ''")).toEqual({ name: "" });
  expect(given("")).toEqual({});
});

test("nested client TLS, peer TLS and socket keys map to their flags", () => {
  const { given: values, fileOnly } = readNodeFile(`
client-transport-security: {cert-file: c, key-file: k, client-cert-auth: true, trusted-ca-file: t, auto-tls: true, allowed-cn: [x], allowed-hostname: [h]}
peer-transport-security: {cert-file: pc, client-cert-file: pcc, allowed-cn: [px, py], allowed-hostname: [ph]}
socket-options: {reuse-port: true, reuse-address: true}
`);
  expect(Object.fromEntries(values)).toEqual({
    "cert-file": "c",
    "key-file": "k",
    "client-cert-auth": true,
    "trusted-ca-file": "t",
    "auto-tls": true,
    "client-cert-allowed-hostname": ["h"],
    "peer-cert-file": "pc",
    "peer-client-cert-file": "pcc",
    "peer-cert-allowed-cn": ["px", "py"],
    "peer-cert-allowed-hostname": ["ph"],
    "socket-reuse-port": true,
    "socket-reuse-address": true,
  });
  expect(fileOnly.clientAllowedCommonNames).toEqual(["x"]);
});

test("experimental-snapshot-catch-up-entries maps to its differently spelled flag", () => {
  expect(given("experimental-snapshot-catch-up-entries: 7")).toEqual({
    "experimental-snapshot-catchup-entries": 7,
  });
});

describe("an invalid value in the config file is rejected with its key and the expected type", () => {
  test.each([
    ["snapshot-count: abc", "cannot unmarshal string into snapshot-count of type uint64"],
    ["snapshot-count: '5'", "cannot unmarshal string into snapshot-count of type uint64"],
    ["snapshot-count: 5.5", "cannot unmarshal number 5.5 into snapshot-count"],
    ["snapshot-count: -5", "cannot unmarshal number -5 into snapshot-count"],
    ["snapshot-count: 18446744073709551616", "cannot unmarshal number 18446744073709551616"],
    ["max-concurrent-streams: 4294967296", "expected a whole number from 0 to 4294967295"],
    [
      "name: 123",
      "cannot unmarshal number into name of type string; expected a string; put the value in quotes",
    ],
    ["name: [a]", "cannot unmarshal array into name"],
    ["name: {a: b}", "cannot unmarshal object into name"],
    ["proxy: on", "cannot unmarshal bool into proxy of type string"],
    ["pre-vote: 'true'", "cannot unmarshal string into pre-vote of type bool"],
    ["grpc-keepalive-interval: 5s", "nanoseconds (5s is 5000000000)"],
    ["log-outputs: stderr", "cannot unmarshal string into log-outputs of type []string"],
    ["log-outputs: [1]", "cannot unmarshal number into log-outputs"],
    ["peer-transport-security: {allowed-cn: x}", "into peer-transport-security.allowed-cn of type []string"],
    ["peer-transport-security: 5", "into peer-transport-security of type object"],
    ["listen-client-urls: foo", "unexpected error setting up listen-client-urls: URL scheme must be"],
    ["initial-cluster-state: foo", 'unexpected clusterState "foo"'],
    ["proxy: x", "unexpected error setting up proxy: invalid value; expected off or readonly or on"],
    ["a: b: c", "error converting YAML to JSON: yaml: "],
    ["just text", "cannot unmarshal string into the configuration; expected KEY: VALUE"],
    ["- a", "cannot unmarshal array into the configuration"],
  ])("%s", (text, message) => {
    expect(() => readNodeFile(text)).toThrow(message);
  });
});

test("an unknown key is reported, with the correct key as a hint", () => {
  const { notes, given: values } = readNodeFile(
    "nam: x\ncert-file: y\npeer-transport-security: {foo: z}\nconfig: a",
  );
  expect(values.size).toBe(0);
  expect(notes.map(({ fields }) => [fields["key"], fields["hint"]])).toEqual([
    ["nam", "the key is ignored; did you mean name?"],
    ["cert-file", "use client-transport-security: cert-file"],
    ["peer-transport-security.foo", "the key is ignored"],
    ["config", "the key is ignored"],
  ]);
});

test("a YAML alias bomb is rejected before it exhausts memory", () => {
  const levels = Array.from({ length: 12 }, (_each, at) => {
    const before =
      at === 0
        ? "x"
        : Array(10)
            .fill(`*a${at - 1}`)
            .join(",");
    return `a${at}: &a${at} [${before}]`;
  });
  expect(() => readNodeFile(levels.join("\n"))).toThrow(/alias/);
});

test("FILE_KEYS maps each flag to its config file key, if it has one", () => {
  expect(FILE_KEYS.get("name")).toBe("name");
  expect(FILE_KEYS.get("peer-cert-allowed-cn")).toBe("peer-transport-security: allowed-cn");
  expect(FILE_KEYS.get("raft-read-timeout")).toBeUndefined();
});
