/** Matches the replies of a worker thread to the calls that wait for them. */
import type { EnvironmentError } from "#lib/errors.ts";
import { fromSqliteFailure, type SqliteFailure } from "./sqlite-failure.ts";

export type ThreadReply<T> =
  { readonly call: number; readonly value: T } | { readonly call: number; readonly failure: SqliteFailure };

export class ThreadCalls<T> {
  readonly #pending = new Map<number, PromiseWithResolvers<T>>();
  #lastCall = 0;

  /** Starts a call and returns its result. @param send Posts the request with the given call number. */
  start(send: (call: number) => void): Promise<T> {
    const pending = Promise.withResolvers<T>();
    this.#lastCall += 1;
    this.#pending.set(this.#lastCall, pending);
    send(this.#lastCall);
    return pending.promise;
  }

  settle(reply: ThreadReply<T>): void {
    const pending = this.#pending.get(reply.call);
    this.#pending.delete(reply.call);
    if ("failure" in reply) pending?.reject(fromSqliteFailure(reply.failure));
    else pending?.resolve(reply.value);
  }

  rejectAll(error: EnvironmentError): void {
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
  }
}
