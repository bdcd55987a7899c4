/** Sends a request to peer URLs in turn, until one succeeds. */

/** Returns the first successful response, or undefined if every request fails. */
export async function tryEachUrl<T>(
  urls: readonly string[],
  request: (url: string) => Promise<T>,
  onFailure?: (url: string, error: unknown) => void,
): Promise<T | undefined> {
  for (const url of urls) {
    try {
      return await request(url);
    } catch (error) {
      onFailure?.(url, error);
    }
  }
  return undefined;
}
