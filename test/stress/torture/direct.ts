/** Drives the service over Node's own channel between processes. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { Call, ChildRequest, ChildResponse } from "./direct-child.ts";
import {
  ServiceDiedError,
  type ServiceUnderTest,
  type StartService,
  type TokenListing,
} from "./service-under-test.ts";

export const startDirect: StartService = (folder) => {
  const child = fork(join(import.meta.dirname, "direct-child.ts"), [folder], { serialization: "advanced" });
  const exited = once(child, "exit");
  const waiting = new Map<number, { resolve: (result: unknown) => void; reject: (error: Error) => void }>();
  let number = 0;
  let dead = false;
  child.on("message", (message) => {
    const answered = message as ChildResponse;
    waiting.get(answered.number)?.resolve(answered.result);
    waiting.delete(answered.number);
  });
  // "close" fires only after the last message from the process, so no acknowledgement is missed.
  child.on("close", () => {
    dead = true;
    for (const { reject } of waiting.values()) reject(new ServiceDiedError("killed"));
    waiting.clear();
  });
  const expectResponse = <T>(requestNumber: number): Promise<T> =>
    new Promise((resolve, reject) => {
      waiting.set(requestNumber, { resolve: resolve as (result: unknown) => void, reject });
    });
  const send = <T>(call: Call): Promise<T> => {
    if (dead || !child.connected) return Promise.reject(new ServiceDiedError("dead already"));
    number++;
    const answer = expectResponse<T>(number);
    child.send({ number, call } satisfies ChildRequest, () => {
      // Ignore errors here, because a broken channel also causes "close".
    });
    return answer;
  };
  const kill = async (): Promise<void> => {
    if (child.exitCode !== null) throw new Error(`the service ended by itself with code ${child.exitCode}`);
    child.kill("SIGKILL");
    await exited;
  };
  const service: ServiceUnderTest = {
    create: (size) => send<string>({ type: "create", size }),
    register: (token, id, value) => send<number | undefined>({ type: "register", token, id, value }),
    list: (token) => send<TokenListing | undefined>({ type: "list", token }),
    wait: (token, waitIndex) => send({ type: "wait", token, waitIndex }),
    kill,
  };
  return { ready: expectResponse(0).then(() => service), kill };
};
