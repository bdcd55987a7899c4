import type { OutputStyle } from "./printers/output-style.ts";

/** The values of the flags that all v3 commands accept. Times are in milliseconds. */
export interface GlobalValues extends OutputStyle {
  readonly endpoints: readonly string[];
  readonly discoverySrv: string;
  readonly discoverySrvName: string;
  readonly discoveryUrl: string;
  readonly insecureDiscovery: boolean;
  readonly writeOut: string;
  readonly commandTimeout: number;
  readonly dialTimeout: number;
  readonly keepaliveTime: number;
  readonly keepaliveTimeout: number;
  readonly cacert: string;
  readonly cert: string;
  readonly key: string;
  readonly insecureTransport: boolean;
  readonly insecureSkipTlsVerify: boolean;
  readonly user: string;
  readonly password: string;
  readonly authJwtToken: string;
  readonly maxRequestBytes: number;
  readonly maxRecvBytes: number;
}
