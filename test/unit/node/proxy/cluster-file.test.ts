/** The proxy's saved peer URLs. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ClusterFile } from "#node/proxy/cluster-file.ts";

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-proxy-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return join(folder, "proxy");
}

test("the proxy's cluster file has etcd's format and mode 0600", async () => {
  const folder = newFolder();
  const file = new ClusterFile(folder);
  file.createFolder();
  expect(file.read()).toBeUndefined();
  await file.write({ peerUrls: ["http://a:1", "http://b:1"] });
  expect(readFileSync(join(folder, "cluster"), "utf8")).toBe('{"PeerURLs":["http://a:1","http://b:1"]}');
  expect(statSync(join(folder, "cluster")).mode & 0o777).toBe(0o600);
  expect(statSync(folder).mode & 0o777).toBe(0o700);
  expect(existsSync(join(folder, "cluster.bak"))).toBe(false);
  expect(new ClusterFile(folder).read()).toEqual({ peerUrls: ["http://a:1", "http://b:1"], voters: 2 });
});

test("the proxy's cluster file keeps the cluster's ID, its number of voters and its origin", async () => {
  const folder = newFolder();
  const file = new ClusterFile(folder);
  file.createFolder();
  const known = { clusterId: 0xcdf818194e3a8c32n, peerUrls: ["http://a:1"], voters: 3, origin: "7" };
  await file.write(known);
  expect(readFileSync(file.path, "utf8")).toBe(
    '{"PeerURLs":["http://a:1"],"ClusterID":"cdf818194e3a8c32","Voters":3,"Origin":"7"}',
  );
  expect(new ClusterFile(folder).read()).toEqual(known);
});

test("the proxy's cluster file is not rewritten when the URLs are unchanged", async () => {
  const folder = newFolder();
  const file = new ClusterFile(folder);
  file.createFolder();
  await file.write({ peerUrls: ["http://a:1"] });
  const { ino } = statSync(file.path);
  await file.write({ peerUrls: ["http://a:1"] });
  expect(statSync(file.path).ino).toBe(ino);
  await file.write({ peerUrls: ["http://b:1"] });
  expect(statSync(file.path).ino).not.toBe(ino);
});

test.each([
  "",
  "nonsense",
  "null",
  "{}",
  '{"PeerURLs":[]}',
  '{"PeerURLs":[1]}',
  '{"PeerURLs":"http://a:1"}',
  '{"PeerURLs":["http://a:1"],"ClusterID":"x"}',
])("a cluster file that contains '%s' is rejected with advice to remove it", (text) => {
  const folder = newFolder();
  const file = new ClusterFile(folder);
  file.createFolder();
  writeFileSync(file.path, text);
  expect(() => file.read()).toThrow(`cannot use ${file.path}: remove it`);
});

test("a failed write of the cluster file names the path", async () => {
  const folder = newFolder();
  const file = new ClusterFile(folder);
  file.createFolder();
  mkdirSync(`${file.path}.bak`);
  await expect(file.write({ peerUrls: ["http://a:1"] })).rejects.toThrow(`cannot write ${file.path} (EEXIST`);
});
