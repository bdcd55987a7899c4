/** Closes a connection after `work`, or as soon as `signal` aborts, which ends the calls in flight. */
export async function withConnection<T>(
  connection: { close(): void },
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  const close = (): void => connection.close();
  signal.addEventListener("abort", close);
  try {
    return await work();
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}
