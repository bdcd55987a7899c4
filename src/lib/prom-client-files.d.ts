/** prom-client has no types for its inner files. `prom-client.ts` gives them those of the public exports. */
declare module "prom-client/lib/*";
