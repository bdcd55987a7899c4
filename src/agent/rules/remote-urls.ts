/** Tells the URLs that other machines can use from those that they cannot. Pure. */

const LOCAL_URL = /^(?:unixs?:|https?:\/\/(?:localhost|127\.[\d.]+|\[::1\]):)/;

export function isLocalUrl(url: string): boolean {
  return LOCAL_URL.test(url);
}

export function isPlainUrl(url: string): boolean {
  return !/^(?:https|unixs):/.test(url);
}

/**
 * Filters the local URLs out of a member's advertised URLs, unless all of them are local, as in a cluster on one host.
 */
export function listRemoteUrls(advertised: readonly string[]): readonly string[] {
  return advertised.every(isLocalUrl) ? advertised : advertised.filter((url) => !isLocalUrl(url));
}
