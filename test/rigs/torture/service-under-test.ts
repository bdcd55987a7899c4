/** The operations of the load, independent of transport. A call throws `ProgramEndedError` if the service dies first. */
export interface TokenListing {
  readonly size: number;
  /** The `X-Etcd-Index` of the response. */
  readonly index: number;
  /** In the order listed. */
  readonly members: readonly { readonly id: string; readonly createdIndex: number }[];
}

export interface ServiceUnderTest {
  create(size: number): Promise<string>;
  /** Registers a member. Returns its createdIndex, or undefined if it was rejected. */
  register(token: string, id: string, value: string): Promise<number | undefined>;
  /** Lists a token's members. Returns undefined for an unknown token. */
  list(token: string): Promise<TokenListing | undefined>;
  /** Waits for the next event. Returns its createdIndex, or undefined if the long poll timed out. */
  wait(
    token: string,
    waitIndex: number,
  ): Promise<{ readonly id: string; readonly createdIndex: number } | undefined>;
}
