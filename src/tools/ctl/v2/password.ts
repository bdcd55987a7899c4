/** Names with their passwords. Source: etcd `etcdctl/ctlv2/command/util.go@v3.4.23` (getUsernamePassword). */
import { askSecret } from "../input.ts";

export interface User {
  readonly name: string;
  readonly password: string;
}

/** @param given NAME:PASSWORD, or NAME alone: then somebody is asked. @throws Failure */
export async function splitUser(given: string, prompt: string): Promise<User> {
  const colon = given.indexOf(":");
  if (colon === -1) return { name: given, password: await askSecret(prompt) };
  return { name: given.slice(0, colon), password: given.slice(colon + 1) };
}
