/** Every page and state of a node, seen from the first member of three. */
import type { Page } from "playwright-core";
import { type Member, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { unfold, type Visitor } from "./tour.ts";

/** Calls the JSON gateway. */
type Call = (method: string, request: object) => Promise<void>;
type Binary = Parameters<typeof startMember>[1];

const POD = "/registry/pods/default/web-1";

/**
 * Visits all pages of a node.
 * @param load Runs before the first page is opened.
 */
export async function tourNode(
  { open, take }: Visitor,
  lab: Lab,
  binary: Binary,
  load?: (call: Call) => Promise<void>,
): Promise<void> {
  const [first, second, third] = await startCluster(lab, binary);
  const url = first?.clientUrl ?? "";
  const call: Call = async (method, request) => {
    const response = await fetch(`${url}/v3/${method}`, { method: "POST", body: JSON.stringify(request) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method}: ${text}`);
  };
  await putKeys(call);
  await load?.(call);
  const page = await open(`${url}/ui/`);
  const show = async (name: string, path: string): Promise<void> => {
    await page.goto(`${url}/ui/${path}`);
    await take(name);
  };
  const takeWhen = async (text: RegExp, name: string): Promise<void> => {
    await page.getByText(text).first().waitFor();
    await take(name);
  };
  await takeWhen(/No lag/, "node-status");
  await show("node-keys", "keys?folder=/registry/");
  await show("node-key", `keys?key=${POD}`);
  await show("node-key-binary", "keys?key=/registry/token");
  await show("node-key-large", "keys?key=/large");
  await show("node-key-missing", "keys?key=/registry/missing");
  await page.getByRole("link", { name: "Create this key" }).click();
  await takeWhen(/New key/, "node-key-new");
  await page.goto(`${url}/ui/keys?folder=/many/`);
  for (const last of [100, 105]) {
    await page.getByRole("link", { name: "Next page" }).click();
    await page.getByText(`to ${last} of`).waitFor();
  }
  await take("node-keys-last-page");
  const edit = async (key: string): Promise<void> => {
    await page.goto(`${url}/ui/keys?key=${key}`);
    await page.getByRole("link", { name: "Edit" }).click();
    await page.getByLabel("Value").fill("draining");
  };
  const save = (): Promise<void> => page.getByRole("button", { name: "Save" }).click();
  await edit("/registry/health");
  await take("node-key-edit");
  await call("kv/put", { key: btoa("/registry/health"), value: btoa("degraded") });
  await save();
  await takeWhen(/Not saved/, "node-key-conflict");
  await save();
  await page.getByText("The cluster has stored").waitFor();
  await unfold(page);
  await take("node-key-saved");
  await page.getByRole("button", { name: "Delete permanently" }).click();
  await takeWhen(/You have deleted/, "node-key-deleted");
  await fetch(`${url}/v2/keys/session?value=open&ttl=600`, { method: "PUT" });
  await show("node-v2-keys", "v2");
  await show("node-404", "keys/plain");

  await call("maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: "1" });
  await show("node-alarm", "");
  await call("maintenance/alarm", { action: "DEACTIVATE", alarm: "NOSPACE", memberID: "1" });

  await edit(POD);
  await enableAuth(call);
  await save();
  await takeWhen(/Not saved/, "node-key-sign-in");
  await show("node-sign-in", "keys");
  await signIn(page, "wrong");
  await takeWhen(/Sign-in failed/, "node-sign-in-failed");
  await signIn(page, "secret");
  await takeWhen(/that you may read/, "node-keys-of-user");
  await show("node-denied", "v2");

  await page.goto(`${url}/ui/`);
  await third?.program.stop("SIGKILL");
  await takeWhen(/Leader: infra[12] · The cluster still works/, "node-degraded");
  await second?.program.stop("SIGKILL");
  await takeWhen(/No leader/, "node-no-leader");
  await show("node-key-no-leader", `keys?key=${POD}&raw`);
  await show("node-refused", `keys?key=${"k".repeat(5000)}`);
  await page.goto(`${url}/ui/`);
  await page.getByText("Updates live").waitFor();
  await first?.program.stop("SIGKILL");
  await takeWhen(/Reconnecting/, "node-disconnected");
}

async function startCluster(lab: Lab, binary: Binary): Promise<readonly Member[]> {
  const ports = [await getFreePort(), await getFreePort(), await getFreePort()];
  const initial = ports.map((port, at) => `infra${at + 1}=http://127.0.0.1:${port}`).join(",");
  const members: Member[] = [];
  for (const [at, peerPort] of ports.entries()) {
    const flags = ["--initial-cluster", initial, "--ui-write", "--enable-v2"];
    members.push(await startMember(lab, binary, { name: `infra${at + 1}`, peerPort, flags }));
  }
  await waitUntilReady(members);
  return members;
}

async function putKeys(call: Call): Promise<void> {
  const lease = "7587869753421104901";
  await call("lease/grant", { ID: lease, TTL: 3600 });
  const put = (key: string, value: string, more = {}): Promise<void> =>
    call("kv/put", { key: btoa(key), value: btoa(value), ...more });
  await put(POD, '{"kind":"Pod","uid":18446744073709551615,"ports":[80,443],"labels":{"app":"web"}}', {
    lease,
  });
  await put("/registry/config", `{"replicas":3,"images":[${'"example.com/web:1.4",'.repeat(9)}"pause"]}`);
  await put("/large", "\0large value".repeat(400));
  for (let at = 100; at < 205; at++) await put(`/many/${at}`, "v");
  await put("/registry/empty", "");
  await put("/registry/health", "ok");
  await put("/registry/leader", "worker-3", { lease });
  await put("/registry/token", "k8s\0\n\f\n\x02v1\x12\x06Secret\x12\xb4\x01\n\x05token\x12\x07default");
}

async function enableAuth(call: Call): Promise<void> {
  for (const [user, role] of [
    ["root", "root"],
    ["alice", "pods"],
  ]) {
    await call("auth/user/add", { name: user, password: "secret" });
    await call("auth/role/add", { name: role });
    await call("auth/user/grant", { user, role });
  }
  const perm = { permType: "READWRITE", key: btoa("/registry/pods/"), range_end: btoa("/registry/pods0") };
  await call("auth/role/grant", { name: "pods", perm });
  await call("auth/enable", {});
}

async function signIn(page: Page, password: string): Promise<void> {
  await page.getByLabel("User name").fill("alice");
  await page.getByLabel("Password").fill(password);
  await page.getByRole("button", { name: "Sign in" }).click();
}
