/** Every form of the service, the console and the node. forms.test.ts takes each one off the straight path. */
import type { Page } from "playwright-core";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import type { TokenList } from "#discovery-api/messages/admin-api.ts";
import type { Service } from "./service.ts";
import { KEY } from "./service-tour.ts";

export interface Form<Site> {
  readonly name: string;
  /** The file in `src` with the `<form` tag, and the tag's position in that file if it has several. */
  readonly source: string;
  readonly needsSession?: true;
  /** Whether the form fails when the store does. */
  readonly needsStore?: true;
  /** @param id A text that no other test has. */
  prepare(site: Site, id: string): Promise<PreparedForm> | PreparedForm;
}

export interface PreparedForm {
  /** Relative to the site's root. */
  readonly path: string;
  /** Leads from that page to the form. */
  reach?(page: Page): Promise<void>;
  /** Makes the form visible without loading a page. */
  reveal?(page: Page): Promise<void>;
  /** The text for each field, by its name. */
  readonly typed?: Readonly<Record<string, string>>;
  /** Set if the text may be a token, which the browser is told not to remember. Back then cannot restore it. */
  readonly isSecret?: true;
  readonly button: string;
  /** A part of the page that follows. */
  readonly result: RegExp;
  /** How often the work has been done. A form that changes nothing has no count. */
  count?(): Promise<number>;
  /** Set if the form that Back shows is a new one, whose button rightly does the work again. */
  readonly isNewAfterBack?: true;
}

export function press(page: Page, name: string): Promise<void> {
  const options = { name, exact: true };
  return page.getByRole("button", options).or(page.getByRole("link", options)).last().click();
}

const DAY_MS = 86_400_000;
const LISTED = "member=a=http://10.0.1.10:2380&member=b=http://10.0.1.11:2380";

async function listTokens({ url }: Service, label: string) {
  const response = await fetch(`${url}/admin/tokens?label=${label}`, {
    headers: { Authorization: `Bearer ${KEY}` },
  });
  return ((await response.json()) as TokenList).tokens;
}

function defineCreation(
  name: string,
  path: string,
  typed: Record<string, string>,
  result: RegExp,
): Form<Service> {
  return {
    name,
    source: "discovery/http/browser/home-page.ts",
    needsStore: true,
    prepare: (service, label) => ({
      path,
      async reveal(page) {
        if (!(await page.getByLabel("Label").isVisible())) await page.getByText("More options").click();
      },
      typed: { ...typed, label: `${label} ` },
      button: "Create token",
      result,
      count: async () => (await listTokens(service, label)).length,
      isNewAfterBack: true,
    }),
  };
}

function defineEdit(opener: string, typed: Record<string, string>, result: RegExp): Form<Service> {
  const button = `${opener.split(" ")[0]} member`;
  return {
    name: button,
    source: "discovery/http/browser/member-forms.ts",
    needsStore: true,
    async prepare(service) {
      const token = (await service.createToken(LISTED)).slice(-32);
      const url = `${service.url}/${token}`;
      const readList = async () =>
        ((await (await fetch(`${url}?status`)).json()) as { initial_cluster: string }).initial_cluster;
      const before = await readList();
      return {
        path: token,
        async reveal(page) {
          const closed = page.getByRole("button", { name: opener, exact: true });
          if ((await closed.count()) > 0 && !(await page.getByRole("dialog").isVisible()))
            await closed.click();
        },
        typed,
        button,
        result,
        count: async () => Number((await readList()) !== before),
      };
    },
  };
}

/** A form of the console about a new token, which `label` finds. */
function defineConsoleForm(
  name: string,
  source: string,
  describe: (
    label: string,
  ) => Omit<PreparedForm, "count"> & { countIn?: (expiresIn: number | undefined) => number },
): Form<Service> {
  return {
    name,
    source: `discovery/http/console/${source}`,
    needsSession: true,
    needsStore: true,
    async prepare(service, label) {
      await service.createToken(`label=${label}`);
      const { countIn, ...form } = describe(label);
      const count = async () => {
        const [token] = await listTokens(service, label);
        return countIn?.(token && Date.parse(token.expires_at ?? "") - Date.now()) ?? 0;
      };
      return { ...form, ...(countIn && { count }) };
    },
  };
}

async function pressEach(page: Page, ...names: string[]): Promise<void> {
  for (const name of names) await press(page, name);
}

/** Reports a cluster of one, at the address of the token's first founder. */
function syncMember(service: Service, url: string, clusterId: string, name: string, switchTo?: string) {
  const clientUrl = "http://10.0.1.10:2379";
  const member = {
    id: clusterId,
    name,
    peer_urls: ["http://10.0.1.10:2380"],
    client_urls: [clientUrl],
    is_learner: false,
  };
  const view = {
    cluster_id: clusterId,
    members: [member],
    answers: [{ url: clientUrl, member_id: clusterId }],
  };
  return new DiscoveryClient(service.url, { key: KEY }).sendSync(url, { views: [view], switch_to: switchTo });
}

const countDeletions = (expiresIn: number | undefined) => Number(expiresIn === undefined);

export const SERVICE_FORMS: readonly Form<Service>[] = [
  defineCreation("Create token", "", {}, /0 of 3 members|Token created/),
  defineCreation("Create token with an owner key", "new?owner-key=true", {}, /Owner key\s+[0-9a-f]{48}/),
  defineCreation(
    "Create DNS token",
    "?by=members",
    { member: "a=http://10.0.1.10:2380 \n \n" },
    /1 member listed|Token created/,
  ),
  defineEdit("Add a member", { name: "c ", url: "http://10.0.1.12:2380 " }, /Member c added.*member add c/s),
  defineEdit("Move b", { url: "http://10.0.1.21:2380" }, /Member b moved.*member update/s),
  defineEdit("Remove b", {}, /Member b removed.*member remove.*10\.0\.1\.11/s),
  {
    name: "Search the documentation",
    source: "net/web/search-page.ts",
    prepare: () => ({
      path: "docs/search?q=dns",
      typed: { q: "backup" },
      button: "Search",
      result: /Back up the service/,
    }),
  },
  {
    name: "Sign in to the console",
    source: "discovery/http/console/sign-in.ts",
    prepare: () => ({
      path: "admin/networks",
      typed: { key: KEY },
      button: "Sign in",
      result: /Delete tokens in bulk/,
    }),
  },
  {
    name: "Sign out of the console",
    source: "net/web/components.ts",
    needsSession: true,
    prepare: () => ({ path: "admin/list", button: "Sign out", result: /Sign in to manage/ }),
  },
  defineConsoleForm("Search tokens", "list-page.ts", (label) => ({
    path: "admin/list?search=nothing",
    typed: { search: label },
    isSecret: true,
    button: "Search",
    result: new RegExp(`Waiting.*${label}|${label}.*Waiting`, "s"),
  })),
  defineConsoleForm("Choose an extension", "token-page.ts#1", (label) => ({
    path: `admin/list?search=${label}`,
    reach: (page) => press(page, label),
    button: "Extend…",
    result: /The token will expire on/,
  })),
  defineConsoleForm("Extend token", "token-page.ts#2", (label) => ({
    path: `admin/list?search=${label}`,
    reach: (page) => pressEach(page, label, "Extend…"),
    button: "Extend token",
    result: /Token extended/,
    countIn: (expiresIn = 0) => Math.round(expiresIn / (7 * DAY_MS)) - 1,
  })),
  defineConsoleForm("Delete token", "token-page.ts#2", (label) => ({
    path: `admin/list?search=${label}`,
    reach: (page) => pressEach(page, label, "Delete…"),
    button: "Delete token",
    result: /Token deleted/,
    countIn: countDeletions,
  })),
  {
    name: "Confirm cluster",
    source: "discovery/http/console/token-page.ts#2",
    needsSession: true,
    needsStore: true,
    async prepare(service, label) {
      const url = `${service.url}/${(await service.createToken(`label=${label}&size=1`)).slice(-32)}`;
      await service.register(url, "old", 0);
      await syncMember(service, url, "c1", "old", "c1");
      await syncMember(service, url, "c2", "new");
      return {
        path: `admin/list?search=${label}`,
        reach: (page) => pressEach(page, label, "Confirm…"),
        button: "Confirm cluster",
        result: /Cluster confirmed/,
        count: async () => Number((await syncMember(service, url, "c2", "new")).outcome === "seen"),
      };
    },
  },
  defineConsoleForm("Preview a purge", "networks-page.ts#1", (label) => ({
    path: "admin/networks",
    typed: { label: `${label} ` },
    button: "Preview…",
    result: /1 protected token will be kept/,
  })),
  defineConsoleForm("Preview with protected tokens", "networks-page.ts#2", (label) => ({
    path: `admin/networks?preview&label=${label}`,
    button: "Preview with protected tokens…",
    result: /Delete 1 token\?/,
  })),
  defineConsoleForm("Purge", "networks-page.ts#3", (label) => ({
    path: `admin/networks?preview&label=${label}&include-protected=true`,
    button: "Delete tokens",
    result: /Tokens deleted/,
    countIn: countDeletions,
  })),
];

/** A node with users. */
export interface NodeSite {
  /** Calls the JSON gateway as root. */
  call(method: string, request: object): Promise<{ kvs?: { version: string }[] }>;
}

export const NODE_USER = { name: "root", password: "secret" };

/** A form about the key `/ID/key`, which exists beforehand. */
function defineKeyForm(
  name: string,
  source: string,
  describe: (key: string, readVersion: (key: string) => Promise<number>) => PreparedForm,
  needsStore = false,
): Form<NodeSite> {
  return {
    name,
    source: `node/api/ui/${source}`,
    needsSession: true,
    ...(needsStore && { needsStore }),
    async prepare(node, id) {
      await node.call("kv/put", { key: btoa(`/${id}/key`), value: btoa("old") });
      const readVersion = async (key: string) =>
        Number((await node.call("kv/range", { key: btoa(key) })).kvs?.[0]?.version ?? 0);
      return describe(`/${id}/key`, readVersion);
    },
  };
}

export const NODE_FORMS: readonly Form<NodeSite>[] = [
  {
    name: "Sign in to a node",
    source: "node/api/ui/sign-in.ts",
    prepare: () => ({ path: "keys", typed: NODE_USER, button: "Sign in", result: /Filter by prefix/ }),
  },
  {
    name: "Sign out of a node",
    source: "net/web/components.ts",
    needsSession: true,
    prepare: () => ({ path: "keys", button: "Sign out", result: /Signed out/ }),
  },
  defineKeyForm("Filter keys", "keys-page.ts#2", (key) => ({
    path: "keys",
    typed: { prefix: key.slice(0, -1) },
    button: "Filter",
    result: /\b1 key\b/,
  })),
  defineKeyForm(
    "Create a key",
    "edit-page.ts",
    (key, readVersion) => ({
      path: "keys",
      reach: (page) => press(page, "New key"),
      typed: { key: `${key}2`, value: "new" },
      button: "Save",
      result: /Saved.*new/s,
      count: () => readVersion(`${key}2`),
    }),
    true,
  ),
  defineKeyForm(
    "Edit a key",
    "edit-page.ts",
    (key, readVersion) => ({
      path: `keys?key=${key}`,
      reach: (page) => press(page, "Edit"),
      typed: { value: "new" },
      button: "Save",
      result: /Saved.*new/s,
      count: async () => (await readVersion(key)) - 1,
    }),
    true,
  ),
  defineKeyForm("Delete a key", "keys-page.ts#1", (key, readVersion) => ({
    path: `keys?key=${key}`,
    async reveal(page) {
      const closed = page.locator("#deletion:not([open]) summary");
      if ((await closed.count()) > 0) await closed.click();
    },
    button: "Delete permanently",
    result: /You have deleted/,
    count: async () => 1 - (await readVersion(key)),
  })),
];
