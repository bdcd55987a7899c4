/** The keys of the v3 API, for pages. */
import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import { rawOfText } from "../../../lib/raw-text.ts";
import { Code, RPC_ERRORS, RpcError } from "../../../wire/proto/rpc-error.ts";
import { plain } from "../v3/in-process-client.ts";
import { listLevel } from "./folders.ts";
import { keyOfText, textOfKey, textOfValue } from "./key-text.ts";
import { KEY_LENGTH_MAX, type Keys, KeysRefusal, LEVEL_MAX } from "./keys.ts";
import type { OwnCalls } from "./own-calls.ts";

export function v3Keys(calls: OwnCalls): Keys {
  return {
    level: (folder, from) =>
      refusing(async () => {
        const [prefix, start] = [folder, from].map((text) => latin1Of(keyOfText(text)));
        const ask = calls.range.bind(calls);
        const { entries, next } = await listLevel(ask, prefix ?? "", start ?? "", LEVEL_MAX);
        const text = (key: string): string => textOfKey(bytesOfLatin1(key.slice(0, KEY_LENGTH_MAX + 1)));
        return {
          entries: entries.map(({ key, isFolder }) => ({ key: text(key), isFolder })),
          next: next === undefined ? undefined : text(next),
        };
      }),
    find: (key) =>
      refusing(async () => {
        const [found] = (await calls.range({ key: keyOfText(key) })).kvs;
        if (found === undefined) return undefined;
        const { value, version, createRevision, modRevision, lease } = plain(found);
        return {
          key,
          text: textOfValue(value),
          bytes: value.length,
          revision: modRevision,
          facts: [
            ["Changed at revision", String(modRevision)],
            ["Made at revision", String(createRevision)],
            ["Version", String(version)],
            ...(lease === 0n ? [] : [["Lease", lease.toString(16)] as const]),
          ],
        };
      }),
    change: (key, revision, value) =>
      refusing(() =>
        calls.change(keyOfText(key), revision, value === undefined ? undefined : rawOfText(value)),
      ),
  };
}

async function refusing<T>(ask: () => Promise<T>): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    const isUnknown = error.code === Code.unauthenticated || error === RPC_ERRORS.userEmpty;
    const reason = isUnknown ? "signIn" : error.code === Code.permissionDenied ? "denied" : "failed";
    throw new KeysRefusal(reason, error.message, { cause: error });
  }
}
