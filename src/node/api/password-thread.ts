/** A thread that computes bcrypt hashes, started by passwords.ts: one takes some 50 ms of nothing else. */
import { parentPort } from "node:worker_threads";
import { must } from "../../lib/assert.ts";
import { hashPassword, isPassword } from "../state/auth/bcrypt.ts";
import type { PasswordOrder, PasswordResult } from "./passwords.ts";

const port = must(parentPort, () => "this file is a thread, not a program");

port.on("message", (order: PasswordOrder) => {
  const result: PasswordResult =
    order.type === "hash"
      ? { id: order.id, hash: hashPassword(order.password, order.cost), matches: true }
      : { id: order.id, hash: order.hash, matches: isPassword(order.password, order.hash) };
  port.postMessage(result);
});
