/** Wraps the service so that the test decides when a registration reaches the store. */
import type { Discovery } from "#discovery/service/service.ts";

/** Holds the first registration back until `release` is called, which resolves when that registration has ended. */
export function holdRegistrations(): {
  readonly wrap: (discovery: Discovery) => Discovery;
  readonly release: () => Promise<unknown>;
  readonly arrived: Promise<void>;
} {
  const gate = Promise.withResolvers<void>();
  const arrived = Promise.withResolvers<void>();
  let held: Promise<unknown> | undefined;
  const wrap = (discovery: Discovery): Discovery =>
    new Proxy(discovery, {
      get(target, name) {
        if (name === "register" && held === undefined) {
          return (...args: Parameters<Discovery["register"]>) => {
            held = gate.promise.then(() => target.register(...args));
            arrived.resolve();
            return held;
          };
        }
        const value: unknown = Reflect.get(target, name);
        return typeof value === "function" ? (value.bind(target) as unknown) : value;
      },
    });
  const release = (): Promise<unknown> => {
    gate.resolve();
    return Promise.allSettled([held]);
  };
  return { wrap, release, arrived: arrived.promise };
}
