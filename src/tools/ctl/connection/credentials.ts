/** Reads a user's name and password. Source: etcd `etcdctl/ctlv2/command/util.go@v3.4.23` (getUsernamePassword). */

export interface Credentials {
  readonly name: string;
  readonly password: string;
}

/** @param given `NAME:PASSWORD`, or only `NAME`, in which case `prompt` supplies the password. */
export async function readCredentials(given: string, prompt: () => Promise<string>): Promise<Credentials> {
  const colon = given.indexOf(":");
  if (colon === -1) return { name: given, password: await prompt() };
  return { name: given.slice(0, colon), password: given.slice(colon + 1) };
}
