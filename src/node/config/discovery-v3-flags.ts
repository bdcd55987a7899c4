/** The flags of `--discovery-token`, which etcd has from 3.6 on. Pure. Source: etcd `server/embed/config.go@release-3.6`. */
import { goBoolean, goDuration, goItems, goText } from "../../lib/flags/go-values.ts";
import { does, type NodeFlag } from "./node-flag.ts";

type Text = NodeFlag<string>;

export const DISCOVERY_V3_FLAGS: {
  readonly "discovery-token": Text;
  readonly "discovery-endpoints": NodeFlag<readonly string[]>;
  readonly "discovery-dial-timeout": NodeFlag<number>;
  readonly "discovery-request-timeout": NodeFlag<number>;
  readonly "discovery-keepalive-time": NodeFlag<number>;
  readonly "discovery-keepalive-timeout": NodeFlag<number>;
  readonly "discovery-insecure-transport": NodeFlag<boolean>;
  readonly "discovery-insecure-skip-tls-verify": NodeFlag<boolean>;
  readonly "discovery-cert": Text;
  readonly "discovery-key": Text;
  readonly "discovery-cacert": Text;
  readonly "discovery-user": Text;
  readonly "discovery-password": Text;
} = {
  "discovery-token": does(
    goText("", "TOKEN"),
    "token of a v3 discovery service, as etcd 3.6 has it; with --discovery-endpoints",
  ),
  "discovery-endpoints": does(
    goItems(),
    "client URLs of the v3 discovery service: `quorate serve`, or any etcd cluster",
  ),
  "discovery-dial-timeout": does(goDuration("2s"), "time to log in at the v3 discovery service"),
  "discovery-request-timeout": does(goDuration("5s"), "time for each request to the v3 discovery service"),
  "discovery-keepalive-time": does(
    goDuration("2s"),
    "the v3 discovery service is pinged after this long without a sign of it; 10s at least",
  ),
  "discovery-keepalive-timeout": does(goDuration("6s"), "a ping to it that takes longer ends the connection"),
  "discovery-insecure-transport": does(
    goBoolean(true),
    "false: TLS to endpoints without a scheme, even without --discovery-cert and --discovery-cacert",
  ),
  "discovery-insecure-skip-tls-verify": does(
    goBoolean(false),
    "accept any certificate of the v3 discovery service",
  ),
  "discovery-cert": does(goText("", "FILE"), "certificate to show to the v3 discovery service"),
  "discovery-key": does(goText("", "FILE"), "key of --discovery-cert"),
  "discovery-cacert": does(
    goText("", "FILE"),
    "authorities that the v3 discovery service's certificate is checked by",
  ),
  "discovery-user": does(goText("", "NAME"), "user at the v3 discovery service; with --discovery-password"),
  "discovery-password": does(goText("", "PASSWORD"), "password of --discovery-user"),
};

/** Their values. Times are in milliseconds. */
export interface DiscoveryV3Settings {
  readonly discoveryToken: string;
  readonly discoveryEndpoints: readonly string[];
  readonly discoveryDialTimeout: number;
  readonly discoveryRequestTimeout: number;
  readonly discoveryKeepaliveTime: number;
  readonly discoveryKeepaliveTimeout: number;
  readonly discoveryInsecureTransport: boolean;
  readonly discoveryInsecureSkipTlsVerify: boolean;
  readonly discoveryCert: string;
  readonly discoveryKey: string;
  readonly discoveryCacert: string;
  readonly discoveryUser: string;
  readonly discoveryPassword: string;
}
