/** Wraps the service so that the test decides when a registration gets its response. */
import type { Discovery } from "#discovery/service/service.ts";

/** Holds registrations back until `release` is called, and records which responses were lost. */
export function holdRegistrations(): {
  readonly wrap: (discovery: Discovery) => Discovery;
  readonly release: () => void;
  readonly arrived: Promise<void>;
  readonly lost: string[];
} {
  const lost: string[] = [];
  let release = (): void => undefined;
  let arrive = (): void => undefined;
  const gate = new Promise<void>((resolve) => {
    release = resolve;
  });
  const arrived = new Promise<void>((resolve) => {
    arrive = resolve;
  });
  const wrap = (discovery: Discovery): Discovery =>
    new Proxy(discovery, {
      get(target, name) {
        if (name === "register") {
          return async (request: Parameters<Discovery["register"]>[0]) => {
            const result = await target.register(request);
            arrive();
            await gate;
            return result;
          };
        }
        if (name === "recordLostResponse") {
          return (...args: Parameters<Discovery["recordLostResponse"]>) => {
            lost.push(`${args[1]} ${args[2]}`);
            target.recordLostResponse(...args);
          };
        }
        const value: unknown = Reflect.get(target, name);
        return typeof value === "function" ? (value.bind(target) as unknown) : value;
      },
    });
  return { wrap, release: () => release(), arrived, lost };
}
