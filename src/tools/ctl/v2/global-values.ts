/** The values of the flags that all v2 commands accept. Times are in milliseconds. */
export interface GlobalValues {
  readonly debug: boolean;
  readonly noSync: boolean;
  readonly output: string;
  readonly discoverySrv: string;
  readonly discoverySrvName: string;
  readonly insecureDiscovery: boolean;
  readonly endpoints: readonly string[];
  readonly endpoint: readonly string[];
  readonly peers: readonly string[];
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  readonly username: string;
  readonly timeout: number;
  readonly totalTimeout: number;
}
