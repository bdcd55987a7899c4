/**
 * The crash tests that run with both stores. The etcd store is in memory and quick, whereas the SQLite runs are in
 * test/unit.
 */
import { expect } from "vitest";
import { copyRegistry } from "#discovery/registry/copy/copy-registry.ts";
import type { Registry } from "#discovery/registry/registry.ts";
import { getErrorCode } from "#lib/errors.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { type CrashableStore, ETCD } from "./crashable-store.ts";
import { RegistryHistory, type VisibleTokens } from "./registry-history.ts";

/**
 * Deletes the expired tokens one at a time, while clients send requests between any two of its steps.
 * @param backUp Backs a registry up, and opens the backup.
 * @param open Opens the registry of the running service.
 */
export async function crashDuringExpiry<Location>(
  store: CrashableStore<Location>,
  backUp: (location: Location) => Promise<Registry>,
  location = store.create(),
  open = store.open,
): Promise<string[]> {
  const history = new RegistryHistory();
  const registry = await open(location);
  const discovery = await history.start(registry);
  await history.writePast(discovery);
  const steps = await crashAtEveryStep({
    storage: store.storage(location),
    model: history.model,
    async run(step) {
      const housekeep = registry.runHousekeeping.bind(registry);
      const interrupt = async <T>(name: string, result: T): Promise<T> => {
        await step(name);
        if (history.random.chance(500)) await history.sendRequest(discovery);
        return result;
      };
      registry.runHousekeeping = (work) =>
        housekeep((tokens) =>
          work({
            listExpired: async (now, limit) => interrupt("a search", await tokens.listExpired(now, limit)),
            forget: async (now, limit) => {
              const count = await tokens.forget(now, limit);
              return interrupt(`forgot ${count}`, count);
            },
          }),
        );
      await discovery.collectExpired();
    },
    running: {
      "the service": () => history.read(discovery, registry),
      "a backup": async () => history.restart(await backUp(location)),
    },
    crashed: {
      "a restart": async (copy) => history.restart(await store.open(copy)),
      "a backup": async (copy) => history.restart(await backUp(copy)),
      "the resumed expiry": async (copy) => {
        const resumed = await history.start(await store.open(copy));
        await resumed.collectExpired();
        await resumed.close();
        const swept = await store.open(copy);
        await swept.runHousekeeping(async (tokens) => {
          expect(await tokens.listExpired(resumed.tokens.now(), 1), "expired tokens").toEqual([]);
          expect(await tokens.forget(resumed.tokens.now(), 1), "old tombstones").toBe(0);
        });
        const { clusters } = await swept.stats();
        const visible = await history.restart(swept);
        expect(clusters, "stored tokens").toBe(visible.filter((line) => line.includes(" has ")).length);
        return visible;
      },
    },
  });
  await discovery.close();
  return steps;
}

/** Copies a registry one token at a time, while clients keep changing the source. */
export async function crashDuringCopy<From, To>(
  from: CrashableStore<From>,
  to: CrashableStore<To>,
): Promise<string[]> {
  const history = new RegistryHistory();
  const source = from.create();
  const target = to.create();
  const discovery = await history.start(await from.open(source));
  await history.writePast(discovery);
  // This leaves tombstones, and an index that only the registry as a whole remembers.
  await discovery.collectExpired();
  const unchangedSource = from.storage(source).freeze();
  const complete = history.model().at(-1) ?? [];
  let allowed: TargetState[] = [[]];

  const readTarget = async (location: To): Promise<TargetState> => {
    try {
      const registry = await to.open(location);
      if ((await registry.stats()).clusters > 0) return await history.restart(registry);
      await registry.close();
      return [];
    } catch (error) {
      if (getErrorCode(error) === "registry_unfinished") return "unfinished";
      throw error;
    }
  };

  const steps = await crashAtEveryStep<To, TargetState>({
    storage: to.storage(target),
    model: () => allowed,
    async run() {
      allowed = [[], "unfinished"];
      await copyRegistry({
        isLive: true,
        // A running service locks its SQLite file, and the copy reads a backup of it in any case.
        openSource: () => from.openSource((from as unknown) === ETCD ? source : unchangedSource()),
        async openTarget() {
          const opened = await to.openTarget(target);
          allowed = ["unfinished"];
          return {
            location: opened.location,
            add: (token) => opened.add(token).then(() => history.sendRequest(discovery)),
            addRecord: (name, text) => opened.addRecord(name, text),
            readBack: () => opened.readBack(),
            async publish(position, hasConverted) {
              allowed = ["unfinished", complete];
              await opened.publish(position, hasConverted);
              allowed = [complete];
            },
            close: async () => opened.close?.(),
          };
        },
      });
    },
    crashed: {
      "a service": readTarget,
      "the repeated command": async (copy) => {
        const before = await readTarget(to.storage(copy).freeze()());
        const outcome = await copyRegistry({
          isLive: false,
          openSource: () => from.openSource(unchangedSource()),
          openTarget: () => to.openTarget(copy),
        }).then(() => "copied", getErrorCode);
        const wasComplete = before !== "unfinished" && before.length > 0;
        expect(outcome).toBe(wasComplete ? "target_not_empty" : "copied");
        expect(await readTarget(copy)).toEqual(complete);
        return before;
      },
    },
  });
  await discovery.close();
  expect(steps.length).toBeGreaterThan(complete.length);
  return steps;
}

type TargetState = VisibleTokens | "unfinished";
