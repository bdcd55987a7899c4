/**
 * Fuzzes the body of `POST /TOKEN?signed`. A damaged envelope must be rejected, unless it still means the same. Anybody
 * can create a key, so a damaged message is also tried as if it were signed: it must be rejected, or else leave a token
 * that can be stored and shown.
 */
import { deepStrictEqual, notStrictEqual, strictEqual } from "node:assert";
import { buildClusterRecords } from "#discovery/dns/cluster-records.ts";
import { FORMAT, parseEntry } from "#discovery/registry/etcd/token-entry.ts";
import type { TokenCluster, TokenRecord } from "#discovery/rules/cluster.ts";
import { buildInitialClusterValue } from "#discovery/rules/current-members.ts";
import { toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { assessTokenHealth } from "#discovery/rules/phase.ts";
import { acceptMessage } from "#discovery/rules/signed/accept-message.ts";
import { getSignedMessages } from "#discovery/rules/signed/stored-messages.ts";
import { isCluster } from "#discovery/rules/token-state.ts";
import { listTokenWarnings } from "#discovery/rules/warnings.ts";
import { ANNOUNCEMENT_KINDS } from "#discovery-api/signed/messages.ts";
import { parseMessage } from "#discovery-api/signed/parse-message.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { RefusedError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { Random } from "#test/sim/random.ts";
import {
  announcement,
  descriptor,
  registration,
  report,
} from "#test/unit/discovery/support/signed-messages.ts";
import { damage } from "./json.ts";

const TOKENS = 100;
const MESSAGES = 10;
const NAMES = ["", "a", "A", "a=b", "a,b", "1-client", "<b>", "é", "\uFFFD", "x".repeat(300)];
const HOSTS = ["10.0.0.1", "[::1]", "[fe80::1%25eth0]", "0.0.0.0", "a.example.test", "LOCALHOST."];
const SITE = { origin: "example.test", labels: "name", taken: new Set<string>(), clientPort: 2379 } as const;
const RULES = { maxSize: 5, tokenTtlMs: 1, allowedDomains: ["example.test"] };
const KEY = new TokenKey("0".repeat(64));
const CALLER = { from: "10.0.0.1" };

export function fuzzSigned(seed: number): Promise<number> {
  const random = new Random(seed);
  for (let count = 0; count < TOKENS; count += 1) {
    let state: TokenRecord | undefined;
    for (let step = 1; step <= MESSAGES; step += 1) {
      const signed = KEY.sign(drawMessage(random, step));
      const body = damageEnvelope(random, JSON.stringify(signed));
      const envelope = random.chance(300)
        ? { ...signed, message: damageEnvelope(random, signed.message) }
        : signed;
      try {
        ignoreRejection(() =>
          deepStrictEqual(verifyMessage(KEY.token, parseJsonObject(body)).envelope, signed),
        );
        ignoreRejection(() => {
          const request = {
            ...CALLER,
            envelope,
            message: parseMessage(envelope.message),
            creator: () => CALLER,
          };
          state = acceptMessage(RULES, state, request, {
            now: step,
            systemNow: step,
            nextIndex: 1 + step,
          }).state;
        });
        if (isCluster(state)) checkUsable(state);
      } catch (cause) {
        throw new Error(`body ${body}, message ${envelope.message}`, { cause });
      }
    }
  }
  return Promise.resolve(2 * TOKENS * MESSAGES);
}

function drawMessage(random: Random, step: number): Unsigned {
  const urls = (least: number): string[] =>
    Array.from(
      { length: random.between(least, 2) },
      (_, at) => `${random.pick(["http", "https"])}://${random.pick(HOSTS)}:${at + 1}`,
    );
  const settings = { size: random.between(1, 6), ...(random.chance(300) && { domain: "example.test" }) };
  if (step === 1 || random.chance(100)) return descriptor(step, settings);
  if (random.chance(50)) return { purpose: "deletion", time: step };
  if (random.chance(200))
    return {
      ...announcement(step, 1, random.pick(ANNOUNCEMENT_KINDS)),
      name: random.pick(NAMES),
      peerUrls: urls(1),
    };
  if (random.between(2, MESSAGES) > step)
    return registration(step, 1, { name: random.pick(NAMES), peerUrls: urls(1) });
  const members = Array.from({ length: random.between(1, 4) }, (_, at) => ({
    id: String(at + 1),
    name: random.pick(NAMES),
    peerUrls: urls(1),
    clientUrls: urls(0),
    isLearner: at > 0 && random.chance(300),
  }));
  return report(step, step, { ...settings, members });
}

function damageEnvelope(random: Random, json: string): string {
  const at = random.below(json.length);
  return random.chance(500)
    ? damage(random, json)
    : json.slice(0, at) + String.fromCharCode(random.below(160)) + json.slice(at);
}

function ignoreRejection(work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
  }
}

function checkUsable(state: TokenCluster): void {
  const sets = buildClusterRecords(toPublishedCluster(state), SITE).map(
    ({ name, type }) => `${name.toLowerCase()} ${type}`,
  );
  strictEqual(new Set(sets).size, sets.length, "two record sets have one name and type");
  listTokenWarnings(RULES, state);
  assessTokenHealth(state, 0);
  for (const pair of buildInitialClusterValue(state)?.split(",") ?? [])
    strictEqual(/^[^=]+=http[^=]+$/.test(pair), true, pair);
  strictEqual(getSignedMessages(state)?.registrations.length, state.members.length);
  const value = JSON.stringify({ format: FORMAT, index: 1, writes: [], state });
  notStrictEqual(parseEntry(state.token, value), undefined, "the store cannot read the token");
}
