/** The parameters and the result of `/new`. Pure. */

export interface NewToken {
  readonly size: number;
  /** `NAME=URL` of the members to declare for DNS bootstrap. */
  readonly members?: readonly string[];
  readonly label?: string | undefined;
  readonly domain?: string | undefined;
  readonly clientPort?: number | undefined;
}

export interface CreatedToken {
  /** The discovery URL. */
  readonly url: string;
  /** Only from a service with `--require-owner-key`, which cannot repeat it. */
  readonly ownerKey: string | undefined;
  readonly warning: string | undefined;
}
