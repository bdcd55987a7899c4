/** Asks over HTTP and DNS inside a site's namespace. A registry gets hundreds of questions, too many for curl and dig. */
import { Resolver } from "node:dns/promises";
import { serveCalls } from "#test/support/lab/rig/helper.ts";
import { FORM, type HttpResponse, sendRequest } from "#test/support/lab/rig/http.ts";

export interface RequestOptions {
  readonly form?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
}

const resolver = new Resolver({ timeout: 15_000, tries: 2 });

const functions = {
  /** The status is 0 if nothing answers. */
  async request(method: string, url: string, { form, headers }: RequestOptions): Promise<HttpResponse> {
    const options = { method, agent: false, headers: { ...(form && FORM), ...headers } };
    try {
      const response = await sendRequest(url, options, new URLSearchParams(form).toString());
      return { ...response, body: response.body.trim() };
    } catch (error) {
      return { status: 0, headers: {}, body: String(error) };
    }
  },

  /** Returns the sorted addresses, or `HOST:PORT` of each SRV record, or the code of a failure. */
  async resolve(name: string, type: "A" | "AAAA" | "SRV"): Promise<string[]> {
    try {
      if (type !== "SRV") return (await resolver.resolve(name, type)).toSorted();
      return (await resolver.resolveSrv(name)).map((record) => `${record.name}:${record.port}`).toSorted();
    } catch (error) {
      const { code = String(error) } = error as NodeJS.ErrnoException;
      return code === "ENOTFOUND" || code === "ENODATA" ? [] : [code];
    }
  },
};

export type ClientFunctions = typeof functions;

serveCalls(functions);
