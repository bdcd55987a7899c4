/**
 * Gives UDP threads access to the registry: lookups use a message port, and the index is in shared memory. Changes need
 * no message, because the main thread increments the shared cache generations (answer-cache.ts).
 */
import type { MessagePort, Worker } from "node:worker_threads";
import { EnvironmentError, InvariantError } from "#lib/errors.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import type { ClusterSource } from "./responder.ts";

type Method = "findByLabel" | "findByDomain" | "hasDomainBelow";

export interface RegistryCall {
  readonly type: "call";
  readonly id: number;
  readonly method: Method;
  readonly name: string;
}

export type RegistryResult =
  | { readonly type: "result"; readonly id: number; readonly value: TokenCluster | boolean | undefined }
  /** The registry could not be read. The main thread has logged why. */
  | { readonly type: "failure"; readonly id: number };

/** Serves one call on the main thread. */
export async function serveRegistryCall(
  port: Pick<Worker, "postMessage">,
  call: RegistryCall,
  discovery: ClusterSource,
  onError: (error: unknown) => void,
): Promise<void> {
  const { id, method, name } = call;
  try {
    const value = await discovery[method](name);
    port.postMessage({ type: "result", id, value } satisfies RegistryResult);
  } catch (error) {
    onError(error);
    port.postMessage({ type: "failure", id } satisfies RegistryResult);
  }
}

/** The registry as a UDP thread sees it. `index[0]` holds the last durable index, modulo 2^32. */
export class RemoteRegistry implements ClusterSource {
  readonly #port: Pick<MessagePort, "postMessage">;
  readonly #index: Uint32Array;
  readonly #waiting = new Map<number, (result: RegistryResult) => void>();
  #lastId = 0;

  constructor(port: Pick<MessagePort, "postMessage">, index: Uint32Array) {
    this.#port = port;
    this.#index = index;
  }

  get index(): number {
    return Atomics.load(this.#index, 0);
  }

  /** Call this with each result that arrives on the port. */
  handleResult(result: RegistryResult): void {
    this.#waiting.get(result.id)?.(result);
    this.#waiting.delete(result.id);
  }

  async findByLabel(label: string): Promise<TokenCluster | undefined> {
    return (await this.#call("findByLabel", label)) as TokenCluster | undefined;
  }

  async findByDomain(domain: string): Promise<TokenCluster | undefined> {
    return (await this.#call("findByDomain", domain)) as TokenCluster | undefined;
  }

  async hasDomainBelow(domain: string): Promise<boolean> {
    return (await this.#call("hasDomainBelow", domain)) as boolean;
  }

  all(): AsyncIterable<TokenCluster> {
    throw new InvariantError("only the main thread transfers zones");
  }

  onChange(): () => void {
    return () => {};
  }

  /** The responder's PENDING_MAX bounds the number of pending calls. */
  async #call(method: Method, name: string): Promise<TokenCluster | boolean | undefined> {
    const id = ++this.#lastId;
    const result = await new Promise<RegistryResult>((resolve) => {
      this.#waiting.set(id, resolve);
      // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
      this.#port.postMessage({ type: "call", id, method, name } satisfies RegistryCall);
    });
    if (result.type === "result") return result.value;
    throw new EnvironmentError("registry_unreadable", "the registry could not be read");
  }
}
