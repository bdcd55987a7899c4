/** The node's web pages over a single-member cluster in memory. */

import { createLogger } from "#lib/log/logger.ts";
import type { UiOptions } from "#node/api/ui/ui.ts";
import type { V2Api } from "#node/api/v2/api.ts";
import { createOneMemberNode, type OneMemberNode } from "#test/support/one-member-node.ts";
import { serveApi } from "#test/unit/node/api/v2/support/serve.ts";
import { callUnary } from "#test/unit/node/api/v3/support/calls.ts";
import { PUT } from "#test/unit/node/api/v3/support/methods.ts";
import { type Opened, openApi } from "#test/unit/node/api/v3/support/open.ts";

export interface Served {
  readonly url: string;
  readonly api: V2Api;
  readonly v3: Opened;
  readonly node: OneMemberNode;
  /** Fetches a page, and returns its status, its headline and its whole text. */
  readonly get: (
    path: string,
    headers?: Readonly<Record<string, string>>,
  ) => Promise<[number, string, string]>;
  readonly post: (
    path: string,
    fields: Readonly<Record<string, string>>,
    headers?: Readonly<Record<string, string>>,
  ) => Promise<Response>;
}

export async function serveUi(
  options: Partial<UiOptions> = {},
  apiOptions: Parameters<typeof serveApi>[0] = {},
  v3: Opened = openApi(),
): Promise<Served> {
  const node = createOneMemberNode();
  const ui: UiOptions = {
    node,
    v3: v3.node,
    methods: v3.api.methods,
    metrics: v3.api.getMethodMetrics,
    identifyCaller: v3.api.identifyCaller,
    mayWrite: false,
    reports: () => Promise.resolve(new Map()),
    quotaBytes: Number.POSITIVE_INFINITY,
    logger: createLogger("debug", () => undefined),
    ...options,
  };
  const { url, api } = await serveApi({ ui, ...apiOptions }, node);
  return {
    url,
    api,
    v3,
    node,
    get: async (path, headers = {}) => {
      const response = await fetch(url + path, { headers: { Accept: "text/html", ...headers } });
      const text = await response.text();
      return [response.status, /<h1>([^<]*)/.exec(text)?.[1] ?? "", text];
    },
    post: (path, fields, headers = { Origin: url }) =>
      fetch(url + path, {
        method: "POST",
        redirect: "manual",
        headers,
        body: new URLSearchParams(fields),
      }),
  };
}

/** Returns the text of each list item. */
export function extractRows(page: string): string[] {
  return (page.match(/<li\b.*?<\/li>/gs) ?? []).map((row) =>
    row
      .replaceAll(/(?:<[^>]*>|\s)+/g, " ")
      .replaceAll("&quot;", '"')
      .trim(),
  );
}

export function putKey({ api }: Opened, key: string, value: string, lease = 0n): Promise<unknown> {
  return callUnary(api, PUT, { key: Buffer.from(key), value: Buffer.from(value, "latin1"), lease });
}
