/** Records as quorate 0.6 stored them in etcd. Do not update them. */
import { HOUR_MS, NOW, TOKEN } from "./make.ts";

export const OLD_MEMBER = {
  id: "a1",
  protocol: "v2",
  value: "M1=http://10.0.0.1:2380",
  name: "M1",
  peerUrls: ["http://10.0.0.1:2380"],
  createdIndex: 3,
  registeredAt: NOW + 1,
  from: "10.0.0.1",
  answered: true,
};

/** A member that the token's creator listed, and that has not registered. */
export const OLD_LISTED_MEMBER = { ...OLD_MEMBER, registeredAt: NOW, from: "", answered: false };

/** A complete cluster of one member. */
export const OLD_CLUSTER = {
  kind: "minted",
  token: TOKEN,
  size: 1,
  createdIndex: 2,
  createdAt: NOW,
  expiresAt: NOW + HOUR_MS,
  members: [OLD_MEMBER],
  removed: [],
  sealedIndex: 3,
};

export const OLD_TOMBSTONE = { token: TOKEN, reason: "deleted", at: NOW, forgetAt: NOW + HOUR_MS };
